#pragma once
// The TCP server for Redis clients: connects sockets to redis::connection.

#include "actors/network/asio.hpp"
#include "actors/network/event_loop.hpp"
#include "actors/network/listener.hpp"
#include "actors/network/peer/pending_handshakes.hpp"
#include "actors/network/redis/server_state.hpp"
#include "protocol/ports.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/steady_timer.hpp>

#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::network {

/// Runs entirely on the thread of its event loop.
class redis_server : public client_port, private redis::backend {
 public:
  struct callbacks {
    /// Receives the requests that arrived in one loop iteration.
    std::function<void(std::vector<client_request>)> on_requests;
    std::function<redis::node_stats()> get_stats;
    std::function<redis::cluster_status()> get_cluster_status;
    std::function<redis::unix_micros()> cluster_time;
    std::function<std::uint64_t()> used_memory;
    std::function<store::key_info(int database, std::string_view key)> peek_key;
    /// Starts TROUPE TRACE. The reply is delivered like that of any other request.
    std::function<void(request_id requester, std::chrono::seconds length)> start_trace;
    std::function<void(const std::string&)> warn;
  };

  /// @param session  the prefix of all request ids; unique to this incarnation of the node
  redis_server(event_loop& loop, redis::settings config, std::string session, callbacks handlers);
  ~redis_server() override;

  /// Starts accepting clients.
  /// @param tls  null for plaintext; must outlive the server
  /// @throws boost::system::system_error if the address cannot be bound
  void listen(const std::string& address, std::uint16_t port, asio::ssl::context* tls);
  /// The port of the first listener; useful after listening on port 0.
  std::uint16_t port() const;

  void send_reply(client_reply reply) override;
  /// Flushes output, submits the new requests and resumes reading. Call after each loop iteration, and again
  /// once the actors have processed those requests.
  void before_sleep();

  /// Stops accepting clients and commands. Calls `on_drained` when all pending replies have been sent, or
  /// after `timeout`, since a client may never read them.
  void drain(duration timeout, std::function<void()> on_drained);

  redis::server_state& server() { return server_; }

  class client;

 private:
  void on_accept(asio::ip::tcp::socket socket, asio::ssl::context* tls);
  void add_client(std::unique_ptr<stream> accepted);
  void submit(redis::connection& from, redis::request request) override;
  void start_trace(redis::connection& from, std::uint64_t ticket, std::chrono::seconds length) override {
    callbacks_.start_trace(id_of(from, ticket), length);
  }
  request_id id_of(const redis::connection& connection, std::uint64_t ticket) const;
  void wake(redis::connection& connection) override;
  redis::node_stats get_stats() override { return callbacks_.get_stats(); }
  redis::cluster_status get_cluster_status() override { return callbacks_.get_cluster_status(); }
  std::optional<redis::unix_micros> cluster_time() override { return callbacks_.cluster_time(); }
  std::uint64_t used_memory() override { return callbacks_.used_memory(); }
  store::key_info peek_key(int database, std::string_view key) override {
    return callbacks_.peek_key(database, key);
  }

  void update_time();
  void schedule_tick();
  void resume_reading();
  bool is_drain_done();

  event_loop& loop_;
  std::string session_;
  callbacks callbacks_;
  redis::server_state server_;
  std::vector<std::unique_ptr<listener>> listeners_;
  pending_handshakes handshakes_;
  bool has_logged_accept_error_ = false;
  std::unordered_map<std::uint64_t, std::shared_ptr<client>> clients_; ///< by client id
  std::vector<std::uint64_t> woken_;                                   ///< clients that may have output
  std::vector<std::shared_ptr<client>> readers_; ///< clients to read from after the actors have run
  bool is_read_deferred_ = false;
  std::vector<client_request> request_batch_;
  asio::steady_timer tick_timer_;
  redis::unix_micros next_tick_;
  std::function<void()> on_drained_;
  std::chrono::steady_clock::time_point drain_deadline_;
};

} // namespace troupe::network
