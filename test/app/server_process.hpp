#pragma once
// Runs troupe-server as a process, with a minimal TCP client.

#include "app/sim/child_process.hpp"

#include <doctest/doctest.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::test {

/// Only reached if a test hangs.
inline constexpr int server_patience_ms = 60'000;

class redis_client {
 public:
  explicit redis_client(std::uint16_t port) : redis_client() { REQUIRE(connect(port)); }
  ~redis_client() { ::close(socket_); }
  redis_client(const redis_client&) = delete;
  redis_client& operator=(const redis_client&) = delete;

  /// Returns false if the connection is closed.
  bool send(std::string_view bytes) {
    while (!bytes.empty()) {
      const auto n = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (n <= 0)
        return false;
      bytes.remove_prefix(static_cast<std::size_t>(n));
    }
    return true;
  }
  /// Reads a line and strips the CRLF. Returns an empty string if the connection is closed.
  std::string line() {
    while (input_.find("\r\n") == input_.npos)
      if (!read())
        return "";
    const auto end = input_.find("\r\n");
    auto text = input_.substr(0, end);
    input_.erase(0, end + 2);
    return text;
  }
  /// Reads until the server closes the connection.
  std::string rest() {
    while (read()) {
    }
    return std::move(input_);
  }
  std::string ask(std::string_view command) {
    send(std::string(command) + "\r\n");
    return line();
  }
  /// Returns the key's value, or an empty string if it does not exist.
  std::string get(const std::string& key) { return ask("GET " + key) == "$-1" ? "" : line(); }

 private:
  friend std::unique_ptr<redis_client> try_to_connect(std::uint16_t port);

  redis_client() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {}
  bool connect(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return ::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
  }
  bool read() {
    pollfd p{socket_, POLLIN, 0};
    REQUIRE(::poll(&p, 1, server_patience_ms) == 1);
    char some[16'384];
    const auto n = ::recv(socket_, some, sizeof some, 0);
    if (n <= 0)
      return false;
    input_.append(some, static_cast<std::size_t>(n));
    return true;
  }

  int socket_;
  std::string input_;
};

/// Returns null if the connection fails.
inline std::unique_ptr<redis_client> try_to_connect(std::uint16_t port) {
  std::unique_ptr<redis_client> c(new redis_client);
  if (!c->connect(port))
    c.reset();
  return c;
}

/// A server on a free port that can be restarted on the same data directory.
class server_process {
 public:
  server_process() { REQUIRE(::mkdtemp(home_.data()) != nullptr); }
  ~server_process() {
    child_.reset();
    std::error_code ignored;
    std::filesystem::remove_all(home_, ignored);
  }
  server_process(const server_process&) = delete;
  server_process& operator=(const server_process&) = delete;

  std::string data() const { return home_ + "/data"; }

  /// Returns once the server accepts clients or has exited.
  /// @param wrapper  a command that launches the server, such as `env`
  void start(const std::vector<std::string>& more = {}, const std::vector<std::string>& before = {}) {
    auto words = before;
    words.insert(words.end(), {TROUPE_SERVER, "--port", "0", "--data", data()});
    const bool joins = std::find(more.begin(), more.end(), "--join") != more.end();
    if (!std::exchange(was_started_, true) && !joins)
      words.emplace_back("--bootstrap");
    words.insert(words.end(), more.begin(), more.end());
    child_ = std::make_unique<sim::child_process>(words, guard_);
    lines.clear();
    port_ = 0;
    while (port_ == 0 && listen()) {
    }
  }
  /// Starts on a data directory that was created externally, without --bootstrap.
  void go_on(const std::vector<std::string>& more) {
    was_started_ = true;
    start(more);
  }
  std::uint16_t port() const { return port_; }
  std::uint16_t peer_port() const { return peer_port_; }
  std::uint16_t http_port() const { return http_port_; }
  /// Returns the raw HTTP response.
  std::string page(const std::string& path) const {
    redis_client c(http_port_);
    c.send("GET " + path + " HTTP/1.0\r\nHost: localhost\r\n\r\n");
    return c.rest();
  }
  void signal(int number) { child_->signal(number); }
  void kill() { child_.reset(); }
  /// Waits for the process to exit, and describes its exit status.
  std::string wait() {
    while (listen()) {
    }
    while (!child_->ended())
      ::usleep(1'000);
    return *child_->ended();
  }

  /// Waits for a log line that contains `text`.
  void await(std::string_view text) {
    while (std::none_of(lines.begin(), lines.end(), [=](const auto& l) { return l.find(text) != l.npos; }))
      REQUIRE(listen());
  }

  std::vector<std::string> lines; ///< output of the current incarnation

 private:
  /// Returns false at end of output.
  bool listen() {
    const auto pipes = child_->pipes();
    std::array<pollfd, 2> p{{{pipes[0], POLLIN, 0}, {pipes[1], POLLIN, 0}}};
    if (pipes[0] < 0 && pipes[1] < 0)
      return false;
    REQUIRE(::poll(p.data(), p.size(), server_patience_ms) >= 1);
    child_->read_output([this](const std::string& line) {
      lines.push_back(line);
      look_for("listening for clients on port ", line, port_);
      look_for("listening for peers on port ", line, peer_port_);
      look_for("listening for HTTP on port ", line, http_port_);
    });
    return true;
  }

  static void look_for(std::string_view before, const std::string& line, std::uint16_t& port) {
    if (const auto at = line.find(before); at != line.npos)
      port = static_cast<std::uint16_t>(std::stoul(line.substr(at + before.size())));
  }

  std::string home_ = (std::filesystem::temp_directory_path() / "troupe-server-XXXXXX").string();
  sim::watchdog guard_;
  std::unique_ptr<sim::child_process> child_;
  std::uint16_t port_ = 0;
  std::uint16_t peer_port_ = 0;
  std::uint16_t http_port_ = 0;
  bool was_started_ = false;
};

} // namespace troupe::test
