#pragma once
// What the benchmark's programs share. They use the system calls directly, so that they take as little
// processor time as possible from the servers beside them.

#include "actors/system/file_descriptor.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>

namespace troupe::bench {

/// Throws std::invalid_argument unless all of the text is a number that fits the type.
template <class Number>
Number parse_number(std::string_view text) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || end != text.data() + text.size())
    throw std::invalid_argument("not a valid number: " + std::string(text));
  return number;
}

/// Returns the result of a system call, or throws std::system_error if it is negative.
template <class Result>
Result checked(Result result, const char* call) {
  if (result < 0)
    throw std::system_error(errno, std::generic_category(), call);
  return result;
}

/// Owns a TCP socket on 127.0.0.1, with Nagle's algorithm off.
class loopback_socket {
 public:
  loopback_socket() : loopback_socket(checked(::socket(AF_INET, SOCK_STREAM, 0), "socket")) {}

  int descriptor() const { return descriptor_.get(); }

  /// Returns false, and sets errno, if the connection cannot be made.
  bool connect(std::uint16_t port) const {
    const auto address = address_of(port);
    return ::connect(descriptor_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  }

  void listen(std::uint16_t port) const {
    const auto address = address_of(port);
    enable(SOL_SOCKET, SO_REUSEADDR);
    checked(::bind(descriptor_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), "bind");
    checked(::listen(descriptor_.get(), SOMAXCONN), "listen");
  }

  loopback_socket accept() const {
    return loopback_socket(checked(::accept(descriptor_.get(), nullptr, nullptr), "accept"));
  }

 private:
  explicit loopback_socket(int descriptor) : descriptor_(descriptor) { enable(IPPROTO_TCP, TCP_NODELAY); }

  static sockaddr_in address_of(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  void enable(int level, int option) const {
    const int on = 1;
    ::setsockopt(descriptor_.get(), level, option, &on, sizeof on);
  }

  file_descriptor descriptor_;
};

} // namespace troupe::bench
