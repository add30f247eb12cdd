#pragma once

#include "actors/system/file_descriptor.hpp"

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace troupe::sim {

/// A non-blocking UDP socket bound to an ephemeral port on 127.0.0.1.
class udp_socket {
 public:
  struct datagram {
    std::uint16_t port = 0; ///< source port
    std::string_view bytes; ///< valid until the next receive()
  };

  /// Throws std::system_error.
  /// @param buffer_bytes  requested SO_RCVBUF and SO_SNDBUF; 0 keeps the system default. Datagrams that
  ///   overflow the buffer are dropped silently.
  explicit udp_socket(int buffer_bytes = 4 << 20);

  int descriptor() const { return socket_.get(); }
  std::uint16_t port() const { return port_; }

  /// Returns nullopt if no datagram is pending.
  std::optional<datagram> receive();
  /// Best-effort send to a port on 127.0.0.1.
  void send(std::uint16_t port, std::string_view bytes);

 private:
  file_descriptor socket_;
  std::uint16_t port_ = 0;
  std::vector<char> buffer_;
};

} // namespace troupe::sim
