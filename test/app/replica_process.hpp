#pragma once
// Runs troupe-replica as a process, and fakes the simulator on each of the three transports.

#include "actors/system/file_descriptor.hpp"
#include "test/support/process.hpp"

#include <doctest/doctest.h>

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace troupe::test {

inline void await_readable(int descriptor) {
  pollfd readable{descriptor, POLLIN, 0};
  REQUIRE(::poll(&readable, 1, hang_timeout_ms) == 1);
}

struct replica_process : process {
  explicit replica_process(const std::vector<std::string>& arguments, const std::string& working_dir = "/",
                           const redirections& redirects = {})
      : process(command_line_of(TROUPE_REPLICA, arguments), working_dir, redirects) {}
};

/// The simulator's end of a transport.
class fake_simulator {
 public:
  virtual ~fake_simulator() = default;
  std::vector<std::string> arguments;
  std::string working_dir = "/";

  std::string receive() {
    accept();
    await_readable(connection_.get());
    std::string bytes(1 << 17, '\0');
    length_ = sizeof from_;
    const auto bytes_read = ::recvfrom(connection_.get(), bytes.data(), bytes.size(), 0,
                                       reinterpret_cast<sockaddr*>(&from_), &length_);
    REQUIRE(bytes_read >= 0);
    bytes.resize(static_cast<std::size_t>(bytes_read));
    return bytes;
  }
  void send(const std::string& bytes) {
    REQUIRE(::sendto(connection_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL,
                     datagrams_ ? reinterpret_cast<sockaddr*>(&from_) : nullptr,
                     datagrams_ ? length_ : 0) == static_cast<ssize_t>(bytes.size()));
  }
  void disconnect() {
    accept();
    connection_.close();
  }
  /// Waits until the replica has connected.
  void accept() {
    if (connection_.is_open())
      return;
    await_readable(listener_.get());
    connection_ = file_descriptor(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    REQUIRE(connection_.is_open());
  }

 protected:
  file_descriptor listener_, connection_;
  bool datagrams_ = false;
  sockaddr_in from_{};
  socklen_t length_ = 0;
};

struct udp_simulator : fake_simulator {
  udp_simulator() {
    datagrams_ = true;
    connection_ = file_descriptor(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof address;
    REQUIRE(::bind(connection_.get(), reinterpret_cast<sockaddr*>(&address), length) == 0);
    REQUIRE(::getsockname(connection_.get(), reinterpret_cast<sockaddr*>(&address), &length) == 0);
    arguments = {std::to_string(ntohs(address.sin_port)), "0000", "0001", "0002"};
  }
};

struct unix_simulator : fake_simulator {
  explicit unix_simulator(int type) {
    working_dir = files.path();
    const auto path = files / "0000";
    listener_ = file_descriptor(::socket(AF_UNIX, type | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    REQUIRE(::bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    REQUIRE(::listen(listener_.get(), 1) == 0);
    arguments = {"0000", "0001", "0002"};
  }
  temp_directory files;
};

inline bool is_hello(const std::string& text) {
  return text.starts_with(R"({"src":"0000","dst":"FFFF","leader":"FFFF","type":"hello"})");
}

} // namespace troupe::test
