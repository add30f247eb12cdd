#include "server/test/store/real_redis.hpp"

#include "test/support/skip.hpp"

#include <array>
#include <cstdio>
#include <filesystem>
#include <stdexcept>

#include <csignal>
#include <cstdlib>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace troupe::test {

namespace {

/// This binary from redis-tools is the full server, and selects its mode by argv[0]. The redis-server package
/// is avoided because it starts a service on port 6379.
constexpr const char* debian_program = "/usr/bin/redis-check-rdb";

const char* program() {
  const char* const chosen = std::getenv("TROUPE_REDIS_SERVER");
  return chosen ? chosen : debian_program;
}

/// Reads the server's log until it reports that it is ready.
void wait_until_ready(int output) {
  std::string log_output;
  std::array<char, 4096> buffer;
  while (log_output.find("eady to accept connections") == std::string::npos) {
    const auto size = read(output, buffer.data(), buffer.size());
    if (size <= 0)
      throw std::runtime_error("redis-server failed to start: " + log_output);
    log_output.append(buffer.data(), static_cast<std::size_t>(size));
  }
}

} // namespace

bool has_redis() {
  const bool is_installed = program() != debian_program || access(debian_program, X_OK) == 0;
  if (!is_installed)
    skip_test("Redis is not installed: apt-get install redis-tools");
  return is_installed;
}

real_redis::real_redis(std::uint16_t port, std::uint16_t bus_port) {
  std::string name = std::filesystem::temp_directory_path() / "troupe-redis-XXXXXX";
  if (!mkdtemp(name.data()))
    throw std::runtime_error("failed to create a directory for redis-server");
  directory_ = name;
  std::array<int, 2> output;
  if (pipe(output.data()) != 0)
    throw std::runtime_error("failed to create a pipe for redis-server");
  process_ = fork();
  if (process_ == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(output[1], STDOUT_FILENO);
    close(output[0]);
    close(output[1]);
    setenv("LC_ALL", "C", 1); // SORT ALPHA depends on the locale
    const auto socket = directory_ + "/socket";
    execl(program(), "redis-server", "--port", std::to_string(port).c_str(), "--unixsocket", socket.c_str(),
          "--dir", directory_.c_str(), "--save", "", "--appendonly", "no", "--enable-debug-command",
          port != 0 ? "local" : "no", bus_port != 0 ? "--cluster-enabled" : nullptr, "yes", "--cluster-port",
          std::to_string(bus_port).c_str(), static_cast<char*>(nullptr));
    _exit(127);
  }
  close(output[1]);
  wait_until_ready(output[0]);
  close(output[0]);
}

real_redis::~real_redis() {
  kill(process_, SIGKILL);
  waitpid(process_, nullptr, 0);
  std::filesystem::remove_all(directory_);
}

redis_version real_redis::version() const {
  constexpr std::string_view field = "redis_version:";
  const auto info = client(*this).execute({"INFO", "server"});
  const auto start = info.find(field);
  if (start == std::string::npos)
    throw std::runtime_error("INFO has no redis_version: " + info);
  const auto number = info.substr(start + field.size());
  return {std::stoi(number), std::stoi(number.substr(number.find('.') + 1))};
}

bool real_redis::is_valkey() const {
  return client(*this).execute({"INFO", "server"}).find("valkey_version:") != std::string::npos;
}

} // namespace troupe::test
