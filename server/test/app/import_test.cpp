// Tests `troupe-server import` and `compare` against a real redis-server.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"
#include "server/test/store/real_redis.hpp"

#include <fmt/format.h>

#include <fstream>

using namespace troupe::test;

namespace {

bool is_installed() {
  if (real_redis::is_installed())
    return true;
  MESSAGE("skipped: there is no Redis to import from. apt-get install redis-tools");
  return false;
}

/// Splits at spaces.
std::vector<std::string> import_args(std::string_view line) {
  std::vector<std::string> args(1);
  for (const char byte : line)
    if (byte == ' ')
      args.emplace_back();
    else
      args.back() += byte;
  return args;
}

struct import_source {
  std::uint16_t port = tcp_listener().port();
  real_redis process{port};
  real_redis::client client{process};
  std::string address = fmt::format("127.0.0.1:{}", port);

  import_source() { run({"CONFIG SET repl-diskless-sync-delay 0"}); }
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
class background_import {
 public:
  explicit background_import(const std::string& arguments)
      : output_(
            ::popen(fmt::format("echo $$; exec {} import {} 2>&1", TROUPE_SERVER, arguments).c_str(), "r")),
        process_(std::stoi(read_line())) {}
  ~background_import() {
    if (output_ != nullptr) {
      ::kill(process_, SIGKILL);
      ::pclose(output_);
    }
  }
  background_import(const background_import&) = delete;
  background_import& operator=(const background_import&) = delete;

  void await_output(std::string_view text) {
    while (!result_.contains(text))
      REQUIRE_MESSAGE(!read_line().empty(), result_.output);
  }
  command_result finish() {
    while (!read_line().empty()) {
    }
    const int status = ::pclose(std::exchange(output_, nullptr));
    result_.status = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    return result_;
  }
  command_result cut_over() {
    ::kill(process_, SIGTERM);
    return finish();
  }

 private:
  std::string read_line() {
    std::array<char, 4096> line{};
    if (std::fgets(line.data(), line.size(), output_) != nullptr)
      result_.output += line.data();
    return line.data();
  }

  command_result result_;
  std::FILE* output_;
  pid_t process_;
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
    return run_server_command("import " + arguments(from, options));
  }
  std::string call(const std::string& command) const { return redis_client(target.port()).call(command); }
  void check_same_replies(std::initializer_list<const char*> commands) const {
    for (const auto* const command : commands)
      CHECK_MESSAGE(call(command) == source.call(command), std::string(command));
  }
};

void check_import(const command_result& result, int status, std::string_view text) {
  INFO(result.output);
  CHECK(result.status == status);
  CHECK(result.contains(text));
}

/// Eleven keys and a library. Leaves database 7 selected.
void add_all_types(import_source& source) {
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

} // namespace

TEST_CASE("import: copies all types, TTLs, databases and functions from any kind of source") {
  if (!is_installed())
    return;
  import_fixture fixture;
  add_all_types(fixture.source);
  auto from = fixture.source.address;
  SUBCASE("diskless") {}
  SUBCASE("disk-based") { fixture.source.run({"CONFIG SET repl-diskless-sync no"}); }
  SUBCASE("without PSYNC") { fixture.source.run({"ACL SETUSER default -psync"}); }
  SUBCASE("a file") { from = fixture.source.save(fixture.directory); }
  check_import(fixture.run(from), 0, "Verified: 11 keys");
  fixture.check_same_replies({"EXISTS empty gone", "LLEN list", "SCARD set", "HLEN hash", "ZRANK zset 999",
                              "XLEN stream", "PFCOUNT hll", "XACK stream group 10 11 20 60 61",
                              "XADD stream 1000 f v", "FCALL f 0"});
  CHECK(fixture.call("TTL expiring").starts_with(":2000000"));
}

TEST_CASE("import: a target with data needs --replace or --add") {
  if (!is_installed())
    return;
  import_fixture fixture;
  fixture.source.run({"SET k v"});
  REQUIRE(fixture.call("MSET k old other old") == "+OK");
  check_import(fixture.run(fixture.source.address), 2, "is not empty");
  check_import(fixture.run(fixture.source.address, "--add"), 0, "Verified");
  CHECK(fixture.call("EXISTS k other") == ":2");
  check_import(fixture.run(fixture.source.address, "--replace"), 0, "Verified");
  CHECK(fixture.call("EXISTS k other") == ":1");
}

TEST_CASE("import: values above the command size limit keep their TTLs and groups") {
  if (!is_installed())
    return;
  import_fixture fixture;
  fixture.source.run({"CONFIG SET rdbcompression no"});
  fixture.source.script("for n = 1, 17 do local v = string.rep('x', 2^20) .. n;"
                        "redis.call('APPEND', 'string', v); redis.call('RPUSH', 'list', v);"
                        "redis.call('HSET', 'hash', n, v); redis.call('XADD', 'stream', n, 'f', v) end;"
                        "for n = 18, 20 do redis.call('XADD', 'stream', n, 'f', string.rep('x', 2^20)) end");
  fixture.source.run({"EXPIRE list 1000", "XGROUP CREATE stream g 0", "XGROUP CREATECONSUMER stream g idle",
                      "XREADGROUP GROUP g c COUNT 5 STREAMS stream >", "XTRIM stream MINID 2",
                      "XDEL stream 4"});
  check_import(fixture.run(fixture.source.address), 0, "Verified: 4 keys");
  fixture.check_same_replies({"STRLEN string", "LLEN list", "PEXPIRETIME list", "HLEN hash", "XLEN stream",
                              "XACK stream g 1 2 4 6"});
}

TEST_CASE("import: a source that cannot be copied is reported before the target is modified") {
  if (!is_installed())
    return;
  using namespace std::string_view_literals;
  import_fixture fixture;
  REQUIRE(fixture.call("SET old v") == "+OK");
  const auto path = fixture.directory / "dump.rdb";
  const auto check_file = [&](std::string_view records, std::string_view end, std::string_view error) {
    std::ofstream(path) << "REDIS0009\x00\x01k\x01v"sv << records << end;
    check_import(fixture.run(path, "--replace"), 2, error);
  };
  const auto no_checksum = "\xFF\0\0\0\0\0\0\0\0"sv;
  check_file("", "\xFFgarbage!", "checksum");
  check_file("\x00\x03top\x05v"sv, "", "'top'");
  check_file("\xFE\x10\x00\x04high\x01v"sv, no_checksum, "database 16, \"high\"");
  check_file("\x07\x04json\x81\x45\xE2\x52\x38\xDF\x91\x2C\x03\x00"sv, no_checksum, "'json'");
  check_file(no_checksum, "*1\r\n$8\r\nFLUSHALL\r\n", "append-only");

  fixture.source.script("redis.call('RPUSH', 'long', 'short', string.rep('x', 17 * 2^20))");
  check_import(fixture.run(fixture.source.address, "--replace"), 2, "\"long\" has an element that exceeds");
  fixture.source.run({"CONFIG SET requirepass secret"});
  check_import(fixture.run(fixture.source.address, "--replace"), 2, "NOAUTH");
  CHECK(fixture.call("EXISTS old") == ":1");
  CHECK(fixture.call("DBSIZE") == ":1");
}

TEST_CASE("import: a write that the source accepts after its snapshot is reported") {
  if (!is_installed())
    return;
  import_fixture fixture;
  fixture.source.run({"SET early v"});
  REQUIRE(fixture.call("CLIENT PAUSE 60000 WRITE") == "+OK");
  background_import running(fixture.arguments(fixture.source.address));
  await([&] { return fixture.source.client.execute({"INFO"}).find("state=online") != std::string::npos; });
  fixture.source.run({"SET late v"});
  REQUIRE(fixture.call("CLIENT UNPAUSE") == "+OK");
  check_import(running.finish(), 1, "lacks their writes from SET \"late\"");
}

TEST_CASE("import: --follow applies every kind of write, and the cut-over sets the TTLs") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  source.run({"SET flushed v"});
  background_import running(fixture.arguments(source.address, "--follow"));
  running.await_output("Following");
  source.run({"FLUSHALL"});
  add_all_types(source);
  source.run({"MULTI", "INCR n", "SELECT 0", "INCR n", "EXEC", "SWAPDB 7 8", "PUBLISH channel message",
              "SET session v EX 1000", "SPOP set 10", "PFCOUNT hll", "XTRIM stream MAXLEN ~ 100 LIMIT 500",
              "XREADGROUP GROUP group reader COUNT 5 STREAMS stream >"});
  // Redis does not replicate the second delivery of these messages, of which one is then deleted.
  for (const std::string key : {"read", "trimmed"})
    source.run({"XADD " + key + " 1 f v", "XGROUP CREATE " + key + " g 0",
                "XREADGROUP GROUP g c STREAMS " + key + " >", "XREADGROUP GROUP g c STREAMS " + key + " 0"});
  source.run({"XTRIM trimmed MAXLEN 0"});
  source.execute({"SET", "large", std::string(17 << 20, 'x'), "EX", "1000"});
  source.execute({"RPUSH", "list", std::string(9 << 20, 'x'), std::string(9 << 20, 'y')});
  source.script("redis.call('RESTORE', 'copy', 1000000, redis.call('DUMP', 'hash'))");
  source.await_import();
  fixture.check_same_replies(
      {"DBSIZE", "SCARD set", "XLEN stream", "STRLEN large", "LLEN list", "FCALL f 0"});
  for (const std::string key : {"session", "large", "copy"}) // they outlive any lag
    CHECK(std::stol(fixture.call("TTL " + key).substr(1)) > 86'400);
  check_import(running.cut_over(), 0, "Verified: 18 keys");
  fixture.check_same_replies({"PEXPIRETIME session", "PEXPIRETIME large", "PEXPIRETIME copy"});
}

TEST_CASE("import: --follow applies each write once across a reconnection and a leader change") {
  if (!is_installed())
    return;
  import_source source;
  three_node_cluster cluster;
  background_import running(
      fmt::format("{} --to {} --follow", source.address, join_address(cluster.nodes[1])));
  running.await_output("Following");
  const auto increment = [&source] {
    for (int n = 0; n < 1'000; ++n)
      source.run({"INCR n"});
  };
  increment();
  source.run({"CLIENT KILL TYPE replica"});
  increment();
  cluster.nodes[0].kill();
  increment();
  running.await_output("partial resync");
  check_import(running.cut_over(), 0, "Verified: 1 key");
  CHECK(redis_client(cluster.nodes[2].port()).get("n") == "3000");
}

TEST_CASE("import: --follow stops when it cannot keep the target equal") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  source.run({"PFADD k a", "CONFIG SET repl-backlog-size 16384"});
  background_import running(fixture.arguments(source.address, "--follow --add"));
  running.await_output("Following");
  SUBCASE("an unknown command") {
    source.run({"PFDEBUG TODENSE k"});
    check_import(running.finish(), 2, "PFDEBUG");
  }
  SUBCASE("an error inside a transaction") {
    REQUIRE(fixture.call("SET text v") == "+OK");
    source.run({"MULTI", "INCR n", "INCR text", "EXEC"});
    check_import(running.finish(), 2, "INCR \"text\": ERR");
  }
  SUBCASE("a flush of a shared target") {
    source.run({"FLUSHALL"});
    check_import(running.finish(), 2, "cannot replicate FLUSHALL");
  }
  SUBCASE("a gap in the stream") {
    source.run({"MULTI", "CLIENT KILL TYPE replica"});
    for (int n = 0; n < 20; ++n)
      source.execute({"SET", "filler", std::string(20'000, 'x')});
    source.run({"EXEC"});
    check_import(running.finish(), 2, "repl-backlog-size");
  }
  SUBCASE("a write to the target") {
    REQUIRE(fixture.call("PFADD k b") == ":1");
    check_import(running.cut_over(), 1, "\"k\": has a different value");
  }
}

TEST_CASE("compare: names each key that differs") {
  if (!is_installed())
    return;
  import_fixture fixture;
  add_all_types(fixture.source);
  const auto file = fixture.source.save(fixture.directory);
  fixture.source.run({"DEL k", "SET extra v", "SELECT 0", "PFDEBUG TODENSE hll", "PFCOUNT hll",
                      "LSET list 5 x", "SMOVE set moved m1", "HSET hash 1 2", "ZINCRBY zset 0.5 1",
                      "EXPIRE expiring 100", "XACK stream group 11", "XSETID gone 7-1 ENTRIESADDED 5",
                      "DEL empty", "SADD empty m", "FUNCTION FLUSH"});
  const auto result = run_server_command(fmt::format("compare {} {}", file, fixture.source.address));
  for (const auto* const text :
       {"database 7, \"k\": is only in /", "\"extra\": is only in 127", "\"list\": has a different value",
        "\"set\": has", "\"hash\": has", "\"zset\": has", "\"stream\": has",
        "\"expiring\": has a different TTL", "\"gone\": has a different entries-added",
        "\"empty\": is a string in", "name=lib", "12 differences"})
    check_import(result, 1, text);
}

TEST_CASE("import: field TTLs are copied and compared") {
  server_process source, target;
  source.start();
  target.start();
  redis_client client(source.port());
  REQUIRE(client.call("HSET h kept 1") == ":1");
  REQUIRE(client.call("HSETEX h EX 1000 FIELDS 1 expiring 2") == ":1");
  check_import(
      run_server_command(fmt::format("import {} --to {}", join_address(source), join_address(target))), 0,
      "Verified: 1 key");
  REQUIRE(client.call("HPERSIST h FIELDS 1 expiring") == "*1");
  check_import(run_server_command(fmt::format("compare {} {}", join_address(source), join_address(target))),
               1, "\"h\": has different field TTLs");
}
