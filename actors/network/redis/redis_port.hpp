#pragma once
// The TCP server for Redis clients: connects sockets to redis::connection.

#include "actors/network/asio.hpp"
#include "actors/network/door.hpp"
#include "actors/network/event_loop.hpp"
#include "actors/network/peer/newcomers.hpp"
#include "actors/network/redis/server.hpp"
#include "protocol/ports.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/steady_timer.hpp>

#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::net {

/// Runs entirely on the thread of its event loop.
class redis_port : public client_port, private redis::surroundings {
 public:
  struct neighbours {
    /// Receives the requests that arrived in one loop iteration.
    std::function<void(std::vector<client_request>)> hand_in;
    std::function<redis::facts()> describe;
    std::function<redis::cluster_facts()> cluster;
    std::function<redis::time_of_day()> cluster_time;
    std::function<std::uint64_t()> used_memory;
    std::function<kv::holding(int database, std::string_view key)> held_by;
    /// Starts TROUPE TRACE. The reply is delivered like that of any other request.
    std::function<void(request_id who, std::chrono::seconds length)> record;
    std::function<void(const std::string&)> warn;
  };

  /// @param session  the prefix of all request ids; unique to this incarnation of the node
  redis_port(event_loop& loop, redis::settings s, std::string session, neighbours n);
  ~redis_port() override;

  /// Starts accepting clients.
  /// @param tls  null for plaintext; must outlive the server
  /// @throws boost::system::system_error if the address cannot be bound
  void listen(const std::string& address, std::uint16_t port, asio::ssl::context* tls);
  /// The port of the first listener; useful after listening on port 0.
  std::uint16_t port() const;

  void answer(client_reply r) override;
  /// Flushes output, submits the new requests and resumes reading. Call after each loop iteration, and again
  /// once the actors have processed those requests.
  void end_turn();

  /// Stops accepting clients and commands. Calls `on_drained` when all pending replies have been sent, or
  /// after `timeout`, since a client may never read them.
  void close(duration timeout, std::function<void()> when_done);

  redis::server& server() { return server_; }

  class client;

 private:
  void take_in(asio::ip::tcp::socket socket, asio::ssl::context* tls);
  void add(std::unique_ptr<stream> s);
  void submit(redis::connection& from, redis::request r) override;
  void record(redis::connection& from, std::uint64_t ticket, std::chrono::seconds length) override {
    neighbours_.record(id_of(from, ticket), length);
  }
  request_id id_of(const redis::connection& c, std::uint64_t ticket) const;
  void wake(redis::connection& c) override;
  redis::facts describe() override { return neighbours_.describe(); }
  redis::cluster_facts cluster() override { return neighbours_.cluster(); }
  std::optional<redis::time_of_day> cluster_time() override { return neighbours_.cluster_time(); }
  std::uint64_t used_memory() override { return neighbours_.used_memory(); }
  kv::holding held_by(int database, std::string_view key) override {
    return neighbours_.held_by(database, key);
  }

  void tell_time();
  void tick();
  void read_on();
  bool end_closing();

  event_loop& loop_;
  std::string session_;
  neighbours neighbours_;
  redis::server server_;
  std::vector<std::unique_ptr<door>> doors_;
  newcomers newcomers_;
  bool has_complained_ = false;
  std::unordered_map<std::uint64_t, std::shared_ptr<client>> clients_; ///< by client id
  std::vector<std::uint64_t> awake_;                                   ///< clients that may have output
  std::vector<std::shared_ptr<client>> readers_; ///< clients to read from after the actors have run
  bool is_reading_put_off_ = false;
  std::vector<client_request> arrived_;
  asio::steady_timer ticks_;
  redis::time_of_day next_tick_;
  std::function<void()> when_closed_;
  std::chrono::steady_clock::time_point close_by_;
};

} // namespace troupe::net
