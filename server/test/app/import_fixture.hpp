#pragma once
// Runs `troupe-admin import` and `compare` against a real redis-server.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"
#include "server/test/store/real_redis.hpp"

#include <fmt/format.h>

#include <fstream>

namespace troupe::test::importing {

/// Splits at spaces.
inline std::vector<std::string> import_args(std::string_view line) {
  std::vector<std::string> args(1);
  for (const char byte : line)
    if (byte == ' ')
      args.emplace_back();
    else
      args.back() += byte;
  return args;
}

inline std::uint16_t other_port(std::uint16_t taken) {
  auto port = taken;
  while (port == taken)
    port = tcp_listener().port();
  return port;
}

struct import_source {
  std::uint16_t port = tcp_listener().port();
  std::uint16_t bus_port;
  real_redis process{port, bus_port};
  real_redis::client client{process};
  std::string address = fmt::format("127.0.0.1:{}", port);

  explicit import_source(bool is_cluster = false)
      : bus_port(is_cluster ? other_port(port) : std::uint16_t{0}) {
    run({"CONFIG SET repl-diskless-sync-delay 0"});
  }
  void execute(const std::vector<std::string>& args) {
    const auto reply = client.execute(args);
    REQUIRE_MESSAGE(!reply.starts_with('-'), args[0], ": ", reply);
  }
  void run(std::initializer_list<std::string_view> commands) {
    for (const auto command : commands)
      execute(import_args(command));
  }
  void script(const std::string& body) { execute({"EVAL", body, "0"}); }
  /// The first line of the reply.
  std::string call(const std::string& command) const { return redis_client(port).call(command); }
  /// Returns once the target has all writes so far.
  void await_import() {
    REQUIRE(client.execute({"WAIT", "1", std::to_string(server_timeout_ms)}) == ":1\r\n");
  }
  std::string save(const temp_directory& directory) {
    const auto path = directory / "dump.rdb";
    REQUIRE(run_shell_command(fmt::format("redis-cli -p {} --rdb {}", port, path)).status == 0);
    return path;
  }
};

/// An import that runs while the test continues.
struct background_import : process {
  /// Returns once the import has printed `awaited`.
  explicit background_import(const std::string& arguments, std::string_view awaited = "")
      : process({"/bin/sh", "-c", fmt::format("exec '{}' import {} 2>&1", TROUPE_ADMIN, arguments)}) {
    await_output(awaited);
  }
  command_result finish() { return {wait(), out()}; }
  command_result cut_over() {
    if (!has_exited())
      signal(SIGTERM);
    return finish();
  }
};

struct import_fixture {
  import_source source;
  server_process target;
  temp_directory directory;

  import_fixture() { target.start(); }
  std::string arguments(const std::string& from, std::string_view options = "") const {
    return fmt::format("{} --to {} {}", from, join_address(target), options);
  }
  command_result run(const std::string& from, std::string_view options = "") const {
    return run_admin_command("import " + arguments(from, options));
  }
  /// Starts an import with --follow, and returns once it has copied the source's snapshot.
  background_import follow(const std::string& options = "") const {
    return background_import(arguments(source.address, "--follow " + options), "Following.");
  }
  std::string call(const std::string& command) const { return redis_client(target.port()).call(command); }
  command_result compare() const {
    return run_admin_command(fmt::format("compare {} {}", source.address, join_address(target)));
  }
  /// @param records  what follows a string `k`
  std::string write_file(std::string_view records, std::string_view end = {"\xFF\0\0\0\0\0\0\0\0", 9}) const {
    using namespace std::string_view_literals;
    const auto path = directory / "dump.rdb";
    std::ofstream(path) << "REDIS0012\x00\x01k\x01v"sv << records << end;
    return path;
  }
  void check_same_replies(std::initializer_list<const char*> commands) const {
    for (const auto* const command : commands)
      CHECK_MESSAGE(call(command) == source.call(command), std::string(command));
  }
};

inline void check_import(const command_result& result, int status, std::string_view text) {
  INFO(result.output);
  CHECK(result.status == status);
  CHECK(result.contains(text));
}

/// Eleven keys and a library. Leaves database 7 selected.
inline void add_all_types(import_source& source) {
  source.execute({"SET", std::string("\0\r\n", 3), std::string(700'000, 'x')});
  source.execute(
      {"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)"});
  source.script("for n = 1, 1000 do redis.call('RPUSH', 'list', n); redis.call('SADD', 'set', 'm' .. n);"
                "redis.call('HSET', 'hash', n, n); redis.call('ZADD', 'zset', n / 10, n);"
                "redis.call('XADD', 'stream', n, 'f', n); redis.call('PFADD', 'hll', n) end");
  source.run({"SET empty ", "SET expiring v EX 20000005000", "XADD gone MAXLEN 0 7-1 f v",
              "XGROUP CREATE stream group 10", "XREADGROUP GROUP group consumer COUNT 50 STREAMS stream >",
              "XDEL stream 20 1000", "SELECT 7", "SET k seven"});
}

} // namespace troupe::test::importing
