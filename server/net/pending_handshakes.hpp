#pragma once
// Inbound connections whose TLS handshake is in progress.

#include "server/net/stream.hpp"

#include <cstdint>
#include <map>

namespace troupe::net {

/// Each server tracks its pending handshakes, because even an idle one uses a file descriptor.
class pending_handshakes {
 public:
  /// Starts a handshake. `on_done` is not called if it fails or times out.
  /// @param tls  must outlive the stream
  void start(asio::ip::tcp::socket accepted, asio::ssl::context& tls,
             std::function<void(std::unique_ptr<stream>)> on_done);
  std::size_t size() const { return sockets_.size(); }
  /// Closes the oldest handshake, so that idle ones cannot lock out new connections. Requires size() > 0.
  void evict_oldest();

 private:
  std::map<std::uint64_t, std::weak_ptr<asio::ip::tcp::socket>> sockets_; ///< oldest first
  std::uint64_t last_id_ = 0;
};

} // namespace troupe::net
