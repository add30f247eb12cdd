#include "app/sim/system/udp_socket.hpp"

#include <arpa/inet.h>
#include <cerrno>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <system_error>

namespace troupe::sim {

namespace {

/// Longer than any datagram.
constexpr std::size_t receive_bytes = 1 << 16;
/// A datagram is dropped if the send buffer stays full for this long.
constexpr int send_timeout_ms = 10;

sockaddr_in loopback_address(std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

[[noreturn]] void fail(const char* what) { throw std::system_error(errno, std::generic_category(), what); }

} // namespace

udp_socket::udp_socket(int buffer_bytes)
    : socket_(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)), buffer_(receive_bytes) {
  if (!socket_.is_open())
    fail("socket");
  if (buffer_bytes > 0) {
    setsockopt(descriptor(), SOL_SOCKET, SO_RCVBUF, &buffer_bytes, sizeof buffer_bytes);
    setsockopt(descriptor(), SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes);
  }
  auto address = loopback_address(0);
  socklen_t size = sizeof address;
  if (bind(descriptor(), reinterpret_cast<sockaddr*>(&address), size) != 0)
    fail("bind");
  if (getsockname(descriptor(), reinterpret_cast<sockaddr*>(&address), &size) != 0)
    fail("getsockname");
  port_ = ntohs(address.sin_port);
}

std::optional<udp_socket::datagram> udp_socket::receive() {
  sockaddr_in from{};
  socklen_t size = sizeof from;
  const auto bytes_read =
      recvfrom(descriptor(), buffer_.data(), buffer_.size(), 0, reinterpret_cast<sockaddr*>(&from), &size);
  if (bytes_read < 0)
    return std::nullopt;
  return datagram{ntohs(from.sin_port), {buffer_.data(), static_cast<std::size_t>(bytes_read)}};
}

void udp_socket::send(std::uint16_t port, std::string_view bytes) {
  const auto to = loopback_address(port);
  const auto attempt = [&] {
    return sendto(descriptor(), bytes.data(), bytes.size(), 0, reinterpret_cast<const sockaddr*>(&to),
                  sizeof to);
  };
  if (attempt() >= 0 || errno != EAGAIN)
    return;
  pollfd writable{descriptor(), POLLOUT, 0};
  poll(&writable, 1, send_timeout_ms);
  attempt();
}

} // namespace troupe::sim
