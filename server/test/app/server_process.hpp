#pragma once
// Runs troupe-server as a process.

#include "actors/system/file_descriptor.hpp"
#include "app/sim/system/child_process.hpp"
#include "server/test/redis_client.hpp"
#include "test/support/process.hpp"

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
#include <fstream>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::test {

/// Polls until the condition holds.
inline void await(const std::function<bool()>& condition) { REQUIRE(eventually(condition)); }

/// A port that the system gives to no other program, but on which a server can listen.
class reserved_port {
 public:
  reserved_port() {
    const int is_shared = 1;
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_REUSEADDR, &is_shared, sizeof is_shared);
    address_.sin_family = AF_INET;
    socklen_t size = sizeof address_;
    REQUIRE(::bind(socket_.get(), reinterpret_cast<sockaddr*>(&address_), size) == 0);
    REQUIRE(::getsockname(socket_.get(), reinterpret_cast<sockaddr*>(&address_), &size) == 0);
  }

  std::string text() const { return std::to_string(ntohs(address_.sin_port)); }

 private:
  file_descriptor socket_{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  sockaddr_in address_{};
};

/// A server on a free port that can be restarted on the same data directory.
class server_process {
 public:
  std::string data_dir() const { return directory_ / "data"; }
  /// Makes all nodes take a snapshot. Returns the path of this node's snapshot file.
  std::string take_snapshot() const {
    REQUIRE(redis_client(port_).call("TROUPE CHECKSUM") == "+OK");
    std::string path;
    await([&] {
      for (const auto& file : std::filesystem::directory_iterator(data_dir()))
        if (file.path().filename().string().starts_with("snapshot-") && !file.path().has_extension())
          path = file.path();
      return !path.empty();
    });
    return path;
  }

  /// Returns once the server accepts clients or has exited.
  /// @param wrapper  a command that launches the server, such as `env`
  void start(const std::vector<std::string>& extra_args = {}, const std::vector<std::string>& wrapper = {}) {
    auto args = wrapper;
    // A node that gets its id closes its ports and opens them again. No other test may take one meanwhile.
    client_port_ = initial_cluster.empty() ? nullptr : std::make_unique<reserved_port>();
    args.insert(args.end(),
                {program, "--port", client_port_ ? client_port_->text() : "0", "--data", data_dir()});
    if (!initial_cluster.empty())
      args.insert(args.end(), {"--initial-cluster", initial_cluster, "--peer-port", listed_port_->text()});
    args.insert(args.end(), extra_args.begin(), extra_args.end());
    child_ = std::make_unique<sim::child_process>(args, watchdog_);
    lines.clear();
    port_ = 0;
    while (port_ == 0 && read_output()) {
    }
  }
  /// The server's entry in an `--initial-cluster`.
  std::string list_entry(const std::string& name, const std::string& host = "127.0.0.1") const {
    return name + '=' + host + ':' + listed_port_->text();
  }
  /// Changes the port in `list_entry`.
  void move() { listed_port_ = std::make_unique<reserved_port>(); }
  /// Waits until the server has an id, and runs with it.
  void await_serving() { await_log(": redis-cli"); }
  std::uint16_t port() const { return port_; }
  std::uint16_t peer_port() const { return peer_port_; }
  std::uint16_t http_port() const { return http_port_; }
  /// Returns the raw HTTP response.
  std::string http_get(const std::string& path) const {
    redis_client client(http_port_);
    client.send("GET " + path + " HTTP/1.0\r\nHost: localhost\r\n\r\n");
    return client.read_to_end();
  }
  void signal(int number) { child_->signal(number); }
  void pause() { pause_process(child_->id()); }
  void kill() { child_.reset(); }
  /// Waits for the process to exit, and describes its exit status.
  std::string wait() {
    while (read_output()) {
    }
    while (!child_->exit_description())
      ::usleep(1'000);
    return *child_->exit_description();
  }

  /// Waits for a log line that contains `text`.
  void await_log(std::string_view text) {
    while (std::none_of(lines.begin(), lines.end(),
                        [=](const auto& line) { return line.find(text) != line.npos; }))
      REQUIRE(read_output());
  }

  std::string program = TROUPE_SERVER; ///< for each start
  std::string initial_cluster;         ///< for each start; empty: a lone node
  std::vector<std::string> lines;      ///< output of the current incarnation

 private:
  /// Returns false at end of output.
  bool read_output() {
    const auto pipes = child_->pipes();
    std::array<pollfd, 2> readable{{{pipes[0], POLLIN, 0}, {pipes[1], POLLIN, 0}}};
    if (pipes[0] < 0 && pipes[1] < 0)
      return false;
    REQUIRE(::poll(readable.data(), readable.size(), server_timeout_ms) >= 1);
    child_->read_output([this](sim::output_stream, const std::string& line) {
      lines.push_back(line);
      parse_port("listening for clients on port ", line, port_);
      parse_port("listening for peers on port ", line, peer_port_);
      parse_port("listening for HTTP on port ", line, http_port_);
    });
    return true;
  }

  static void parse_port(std::string_view prefix, const std::string& line, std::uint16_t& port) {
    if (const auto at = line.find(prefix); at != line.npos)
      port = static_cast<std::uint16_t>(std::stoul(line.substr(at + prefix.size())));
  }

  temp_directory directory_;
  sim::watchdog watchdog_;
  std::unique_ptr<sim::child_process> child_;
  std::uint16_t port_ = 0;
  std::uint16_t peer_port_ = 0;
  std::uint16_t http_port_ = 0;
  std::unique_ptr<reserved_port> client_port_;
  std::unique_ptr<reserved_port> listed_port_ = std::make_unique<reserved_port>();
};

/// Starts a node named alpha that listens for peers. It serves reads, but its only peer never starts.
inline void start_without_peers(server_process& node, std::vector<std::string> args = {},
                                const std::vector<std::string>& wrapper = {}) {
  node.start({"--name", "alpha"});
  node.kill();
  node.initial_cluster = node.list_entry("alpha") + ",beta=127.0.0.1:1";
  args.insert(args.end(), {"--name", "alpha"});
  node.start(args, wrapper);
}

/// The segment that contains `text`; empty if there is none.
inline std::string find_segment(const server_process& node, std::string_view text) {
  for (const auto& file : std::filesystem::directory_iterator(node.data_dir())) {
    std::string bytes(1 << 20, '\0');
    if (file.path().filename().string().starts_with("log-"))
      std::ifstream(file.path(), std::ios::binary).read(bytes.data(), std::ssize(bytes));
    if (bytes.find(text) != bytes.npos)
      return file.path();
  }
  return {};
}

} // namespace troupe::test
