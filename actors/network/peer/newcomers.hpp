#pragma once
// Inbound connections whose TLS handshake is in progress.

#include "actors/network/stream.hpp"

#include <cstdint>
#include <map>

namespace troupe::net {

/// Each server tracks its pending handshakes, because even an idle one uses a file descriptor.
class newcomers {
 public:
  /// Starts a handshake. `on_done` is not called if it fails or times out.
  /// @param tls  must outlive the stream
  void take_in(asio::ip::tcp::socket s, asio::ssl::context& tls,
               std::function<void(std::unique_ptr<stream>)> then);
  std::size_t size() const { return all_.size(); }
  /// Closes the oldest handshake, so that idle ones cannot lock out new connections. Requires size() > 0.
  void cut_off_oldest();

 private:
  std::map<std::uint64_t, std::weak_ptr<asio::ip::tcp::socket>> all_; ///< oldest first
  std::uint64_t last_ = 0;
};

} // namespace troupe::net
