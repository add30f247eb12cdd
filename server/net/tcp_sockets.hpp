#pragma once
// The listeners and TCP or TLS sockets of Redis clients.

#include "actors/net/listener.hpp"
#include "actors/net/pending_handshakes.hpp"
#include "actors/runtime/asio.hpp"
#include "server/resp/client_sockets.hpp"

#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

namespace troupe::net {

/// Runs entirely on the thread of its io_context. Its handlers only record events.
class tcp_sockets : public resp::client_sockets {
 public:
  tcp_sockets(asio::io_context& io, replica_id node, std::size_t max_clients,
              std::function<void(const std::string&)> warn)
      : io_(io), max_clients_(max_clients), warn_(std::move(warn)), ids_(node) {}
  ~tcp_sockets() override;

  /// Starts accepting clients, and returns the bound port.
  /// @param tls  null for plaintext; must outlive this object
  /// @throws boost::system::system_error if the address cannot be bound
  std::uint16_t listen(const std::string& address, std::uint16_t port, resp::service service,
                       asio::ssl::context* tls);
  /// Limits the TLS handshakes, of which the front end does not know.
  /// @param budget  must outlive this object
  void set_budget(store::memory_budget& budget) { budget_ = &budget; }
  /// From now on, logs the clients without a certificate. The front end refuses them.
  void expect_certificates() { expects_certificates_ = true; }
  void stop_accepting() override { listeners_.clear(); }

  /// Starts the requested reads, and returns the events since the last call. Call when the actors are idle:
  /// reading late saves system calls, because a client that has its reply may have sent more by then.
  std::vector<resp::socket_event> poll();

  void read(resp::client_id client) override { requested_reads_.push_back(client); }
  bool write(resp::client_id client, resp::output_chunk& chunk) override;
  bool has_peer_closed(resp::client_id client) override;
  std::uint64_t arrived_bytes(resp::client_id client) override;
  std::uint64_t delivered_bytes(resp::client_id client) override;
  void half_close(resp::client_id client) override;
  void close(resp::client_id client) override;
  void set_max_clients(std::size_t count) override { max_clients_ = count; }

 private:
  struct open_socket;

  void on_accept(asio::ip::tcp::socket socket, resp::service service, asio::ssl::context* tls);
  void add(std::unique_ptr<stream> accepted, resp::service service);
  void start_read(resp::client_id client);
  void log_timeout(resp::client_id client, const open_socket& socket, const boost::system::error_code& error);
  void grow_input(open_socket& socket);
  std::size_t& count_of(resp::service service) { return counts_[static_cast<std::size_t>(service)]; }

  asio::io_context& io_;
  std::size_t max_clients_; ///< per service
  std::function<void(const std::string&)> warn_;
  store::memory_budget* budget_ = &store::memory_budget::unlimited();
  std::size_t grown_inputs_ = 0; ///< the sockets whose read buffer is not the small one
  bool has_logged_accept_error_ = false;
  bool expects_certificates_ = false;
  std::vector<std::unique_ptr<listener>> listeners_;
  pending_handshakes handshakes_{warn_};
  std::unordered_map<resp::client_id, std::shared_ptr<open_socket>> sockets_;
  std::array<std::size_t, 2> counts_{}; ///< open sockets, by service
  resp::client_id_generator ids_;
  std::vector<resp::client_id> requested_reads_;
  std::vector<resp::socket_event> events_;
};

} // namespace troupe::net
