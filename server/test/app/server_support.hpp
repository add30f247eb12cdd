#pragma once
// Helpers for tests that run troupe-server and troupe-admin, or fake a server.

#include "actors/system/file_descriptor.hpp"
#include "server/test/app/server_process.hpp"

#include <fmt/format.h>

#include <cstdio>

namespace troupe::test {

struct command_result {
  int status = 0;     ///< as in a shell: 128 plus the number of a fatal signal
  std::string output; ///< standard output and standard error

  bool contains(std::string_view text) const { return output.find(text) != output.npos; }
};

/// Runs a shell command and waits for it.
inline command_result run_shell_command(const std::string& command) {
  std::FILE* const pipe = ::popen((command + " 2>&1").c_str(), "r");
  REQUIRE(pipe != nullptr);
  command_result result;
  for (int byte = std::fgetc(pipe); byte != EOF; byte = std::fgetc(pipe))
    result.output += static_cast<char>(byte);
  const int status = ::pclose(pipe);
  result.status = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
  return result;
}

/// Runs troupe-server in a shell and waits for it.
/// @param prefix  precedes the program's path, such as `VARIABLE=value`
inline command_result run_server_command(const std::string& arguments, const std::string& prefix = "") {
  return run_shell_command(fmt::format("{} '{}' {}", prefix, TROUPE_SERVER, arguments));
}

/// The same for troupe-admin.
inline command_result run_admin_command(const std::string& arguments, const std::string& prefix = "") {
  return run_shell_command(fmt::format("{} '{}' {}", prefix, TROUPE_ADMIN, arguments));
}

/// Replaces the backup that a test has put at the node's `data_dir` with its restored copy.
inline void restore_in_place(const server_process& node) {
  const auto backup = node.data_dir() + ".backup";
  std::filesystem::rename(node.data_dir(), backup);
  const auto result = run_admin_command(fmt::format("restore {} {}", backup, node.data_dir()));
  REQUIRE_MESSAGE(result.status == 0, result.output);
}

/// Listens on a free port of 127.0.0.1.
class tcp_listener {
 public:
  tcp_listener() {
    address_.sin_family = AF_INET;
    address_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address_;
    REQUIRE(::bind(socket_.get(), reinterpret_cast<sockaddr*>(&address_), size) == 0);
    REQUIRE(::getsockname(socket_.get(), reinterpret_cast<sockaddr*>(&address_), &size) == 0);
    REQUIRE(::listen(socket_.get(), 1) == 0);
  }

  std::uint16_t port() const { return ntohs(address_.sin_port); }
  /// Waits for a connection.
  file_descriptor accept() const {
    pollfd readable{socket_.get(), POLLIN, 0};
    REQUIRE(::poll(&readable, 1, server_timeout_ms) == 1);
    return file_descriptor(::accept4(socket_.get(), nullptr, nullptr, SOCK_CLOEXEC));
  }

 private:
  file_descriptor socket_{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  sockaddr_in address_{};
};

} // namespace troupe::test
