#pragma once
// A blocking client for tests. Unlike `net::resp_client`, it sends any bytes and returns replies
// unparsed.

#include "actors/system/file_descriptor.hpp"
#include "server/resp/wire/command_encoder.hpp"
#include "server/store/reply.hpp"

#include <doctest/doctest.h>

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <memory>
#include <vector>

namespace troupe::test {

/// Only reached if a test hangs.
inline constexpr int server_timeout_ms = 60'000;

class redis_client {
 public:
  explicit redis_client(std::uint16_t port) : redis_client() { REQUIRE(connect(port)); }
  /// Connects to a Unix socket.
  explicit redis_client(const std::string& path) : socket_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{AF_UNIX, {}};
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    REQUIRE(::connect(socket_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
  }

  /// Returns false if the connection is closed.
  bool send(std::string_view bytes) {
    while (!bytes.empty()) {
      const auto bytes_sent = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (bytes_sent <= 0)
        return false;
      bytes.remove_prefix(static_cast<std::size_t>(bytes_sent));
    }
    return true;
  }
  bool send_command(const std::vector<std::string>& args) { return send(resp::encode_command(args)); }
  /// Reads a line and strips the CRLF. Returns an empty string if the connection is closed.
  std::string read_line() {
    while (input_.find("\r\n") == input_.npos)
      if (!read())
        return "";
    const auto end = input_.find("\r\n");
    auto text = input_.substr(0, end);
    input_.erase(0, end + 2);
    return text;
  }
  /// Reads until the server closes the connection.
  std::string read_to_end() {
    while (read()) {
    }
    return std::move(input_);
  }
  /// Reads one whole reply, as it is encoded.
  std::string read_reply() {
    std::string_view rest = input_;
    for (; store::next_reply(rest).empty(); rest = input_)
      REQUIRE_MESSAGE(read(), "the server has closed the connection");
    auto reply = input_.substr(0, input_.size() - rest.size());
    input_.erase(0, reply.size());
    return reply;
  }
  /// Sends a command, and returns its whole reply.
  std::string execute(const std::vector<std::string>& args) {
    send_command(args);
    return read_reply();
  }
  /// Sends an inline command, and returns the first line of its reply.
  std::string call(std::string_view command) {
    send(std::string(command) + "\r\n");
    return read_line();
  }
  /// Returns the value, "" for a missing key, or the error. Waits while the server loads its data.
  std::string get(const std::string& key) {
    constexpr int pause_ms = 10;
    auto header = call("GET " + key);
    for (int waited = 0; header.starts_with("-LOADING") && waited < server_timeout_ms; waited += pause_ms) {
      ::usleep(pause_ms * 1'000);
      header = call("GET " + key);
    }
    if (header.starts_with('-'))
      return header;
    return header == "$-1" ? "" : read_line();
  }

 private:
  friend std::unique_ptr<redis_client> try_to_connect(std::uint16_t port);

  redis_client() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {}
  bool connect(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return ::connect(socket_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
  }
  bool read() {
    pollfd readable{socket_.get(), POLLIN, 0};
    REQUIRE(::poll(&readable, 1, server_timeout_ms) == 1);
    char buffer[16'384];
    const auto bytes_read = ::recv(socket_.get(), buffer, sizeof buffer, 0);
    if (bytes_read <= 0)
      return false;
    input_.append(buffer, static_cast<std::size_t>(bytes_read));
    return true;
  }

  file_descriptor socket_;
  std::string input_;
};

/// Returns null if the connection fails.
inline std::unique_ptr<redis_client> try_to_connect(std::uint16_t port) {
  std::unique_ptr<redis_client> client(new redis_client);
  if (!client->connect(port))
    client.reset();
  return client;
}

} // namespace troupe::test
