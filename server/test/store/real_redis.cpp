#include "server/test/store/real_redis.hpp"

#include "test/support/skip.hpp"

#include <filesystem>
#include <stdexcept>

#include <cstdlib>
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

std::vector<std::string> redis_command_line(const temp_directory& directory, std::uint16_t port,
                                            std::uint16_t bus_port) {
  const auto link = directory / "redis-server";
  std::filesystem::create_symlink(std::filesystem::absolute(program()), link);
  // SORT ALPHA depends on the locale.
  std::vector<std::string> args{"/usr/bin/env", "LC_ALL=C", link, "--save", "", "--appendonly", "no"};
  args.insert(args.end(), {"--port", std::to_string(port), "--unixsocket", directory / "socket"});
  args.insert(args.end(), {"--enable-debug-command", port != 0 ? "local" : "no"});
  if (bus_port != 0)
    args.insert(args.end(), {"--cluster-enabled", "yes", "--cluster-port", std::to_string(bus_port)});
  return args;
}

} // namespace

bool has_redis() {
  const bool is_installed = program() != debian_program || access(debian_program, X_OK) == 0;
  if (!is_installed)
    skip_test("Redis is not installed: apt-get install redis-tools");
  return is_installed;
}

real_redis::real_redis(std::uint16_t port, std::uint16_t bus_port)
    : process_(redis_command_line(directory_, port, bus_port), directory_.path()) {
  process_.await_output("eady to accept connections");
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
