#pragma once
// Inbound connections whose TLS handshake is in progress.

#include "actors/net/log_limiter.hpp"
#include "actors/net/stream.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

namespace troupe::net {

/// Each server tracks its pending handshakes, because even an idle one uses a file descriptor.
class pending_handshakes {
 public:
  using logger = std::function<void(const std::string&)>;

  /// @param log  receives why a handshake was refused, at most once a minute for each host, port and reason
  explicit pending_handshakes(logger log) : log_(std::move(log)) {}

  /// Starts a handshake. `on_done` is not called if it fails or times out.
  /// @param tls  must outlive the stream
  void start(asio::ip::tcp::socket accepted, asio::ssl::context& tls,
             std::function<void(std::unique_ptr<stream>)> on_done);
  /// Authenticates a connection to a peer port, by its certificate or else by its Unix user. `on_done` is
  /// not called if that fails.
  /// @param tls  null for plaintext
  void start_peer(asio::ip::tcp::socket accepted, asio::ssl::context* tls,
                  std::function<void(std::unique_ptr<stream>)> on_done);
  std::size_t size() const { return sockets_.size(); }
  /// Closes the oldest handshake, so that idle ones cannot lock out new connections. Requires size() > 0.
  void evict_oldest();
  /// Logs a client that lacks a required certificate. Its handshake completes, so that it can be told why.
  void log_missing_certificate(stream& client);

 private:
  void admit_same_user(asio::ip::tcp::socket accepted,
                       const std::function<void(std::unique_ptr<stream>)>& on_done);
  void log_failure(const asio::ip::tcp::endpoint& from, std::uint16_t port, const std::string& reason);

  logger log_;
  log_limiter log_limiter_;
  std::map<std::uint64_t, std::weak_ptr<asio::ip::tcp::socket>> sockets_; ///< oldest first
  std::uint64_t last_id_ = 0;
};

} // namespace troupe::net
