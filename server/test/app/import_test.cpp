// Tests `troupe-server import` and `compare` against a real redis-server.

#include "server/test/app/process_shards.hpp"
#include "server/test/app/server_support.hpp"
#include "server/test/store/real_redis.hpp"

#include <fmt/format.h>

#include <fstream>
#include <thread>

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

std::uint16_t other_port(std::uint16_t taken) {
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
  void signal(int number) const { ::kill(process_, number); }
  command_result cut_over() {
    signal(SIGTERM);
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
  command_result compare() const {
    return run_server_command(fmt::format("compare {} {}", source.address, join_address(target)));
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

TEST_CASE("import: a source that cannot be read is reported before the target is modified") {
  if (!is_installed())
    return;
  using namespace std::string_view_literals;
  import_fixture fixture;
  REQUIRE(fixture.call("SET old v") == "+OK");
  const auto check_file = [&](std::string_view records, std::string_view end, std::string_view error) {
    check_import(fixture.run(fixture.write_file(records, end), "--replace"), 2, error);
  };
  check_file("", "\xFFgarbage!", "checksum");
  check_file("\x00\x03top\x05v"sv, "", "'top'");
  check_file("\xFF\0\0\0\0\0\0\0\0"sv, "*1\r\n$8\r\nFLUSHALL\r\n", "append-only");
  fixture.source.run({"CONFIG SET requirepass secret"});
  check_import(fixture.run(fixture.source.address, "--replace"), 2, "NOAUTH");
  CHECK(fixture.call("EXISTS old") == ":1");
  CHECK(fixture.call("DBSIZE") == ":1");
}

TEST_CASE("import: an odd key or library is skipped with a warning, and the status says if data is lost") {
  if (!is_installed())
    return;
  using namespace std::string_view_literals;
  import_fixture fixture;
  const auto check_file = [&](std::string_view record, int status, std::string_view warning) {
    const auto path = fixture.write_file(fmt::format("{}{}", record, "\xFE\x00\x00\x01z\x01v"sv));
    const auto result = fixture.run(path, "--replace");
    check_import(result, status, warning);
    check_import(result, status, status == 0 ? "Skipped 1 empty key" : "incomplete: it has skipped 1 item");
    CHECK(fixture.call("EXISTS k z") == ":2");
    CHECK(fixture.call("DBSIZE") == ":2");
  };
  for (const char type : {'\x01', '\x02', '\x04', '\x05', '\x12'})
    check_file(fmt::format("{}{}", type, "\x01s\x00"sv), 0, "\"s\" is skipped: the collection is empty");
  check_file("\xFE\x10\x00\x04high\x01v"sv, 1, "database 16, \"high\" is skipped");
  check_file("\x07\x04json\x81\x45\xE2\x52\x38\xDF\x91\x2C\x03\x05\x01x\x00"sv, 1, "type 'ReJSON-RL'");
  check_file("\x1C\x01r\x01\x01\x00\x00\x03\x01x"sv, 1, "\"r\" is skipped: arrays");
  check_file("\xF5\x07#!js x\n"sv, 1, "function library \"#!js x\" is skipped");

  fixture.source.script("redis.call('MSET', 'a', 1, 'b', 2);"
                        "redis.call('RPUSH', 'long', 'short', string.rep('x', 17 * 2^20))");
  check_import(fixture.run(fixture.source.address, "--replace"), 1, "\"long\" is skipped: an element");
  CHECK(fixture.call("DBSIZE") == ":2");
}

TEST_CASE("import: an optional step that fails is a warning") {
  if (!is_installed())
    return;
  import_fixture fixture;
  fixture.source.run({"MSET k v secret v"});
  SUBCASE("reading the functions") {
    fixture.source.run({"ACL SETUSER default -function"});
    check_import(fixture.run(fixture.source.address, "--scan"), 1, "every function library is skipped");
  }
  SUBCASE("reading one key") {
    fixture.source.run({"ACL SETUSER default resetkeys ~k"});
    check_import(fixture.run(fixture.source.address, "--scan"), 1, "\"secret\" is skipped: NOPERM");
  }
  SUBCASE("the verification") {
    REQUIRE(fixture.call("ACL SETUSER default -psync -sync -scan") == "+OK");
    check_import(fixture.run(fixture.source.address), 1, "cannot verify the copy");
  }
  CHECK(fixture.call("EXISTS k") == ":1");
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
  check_import(running.finish(), 1, "has sent SET \"late\"");
}

TEST_CASE("import: --follow applies every kind of write, with the exact TTL") {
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
  source.run({"XADD trimmed 1 f v", "XGROUP CREATE trimmed g 0", "XREADGROUP GROUP g c STREAMS trimmed >",
              "XTRIM trimmed MAXLEN 0"});
  source.execute({"SET", "large", std::string(17 << 20, 'x'), "EX", "1000"});
  source.execute({"RPUSH", "list", std::string(9 << 20, 'x'), std::string(9 << 20, 'y')});
  source.script("redis.call('RESTORE', 'copy', 1000000, redis.call('DUMP', 'hash'))");
  source.await_import();
  fixture.check_same_replies(
      {"DBSIZE", "SCARD set", "XLEN stream", "STRLEN large", "LLEN list", "FCALL f 0"});
  fixture.check_same_replies({"PEXPIRETIME session", "PEXPIRETIME large", "PEXPIRETIME copy"});
  check_import(running.cut_over(), 0, "Caught up");
  check_import(fixture.compare(), 0, "Verified: 17 keys");
}

TEST_CASE("import: the cut-over neither takes a snapshot nor visits the keys that have not changed") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  source.script("for n = 1, 1000 do redis.call('SET', n, 'v', 'EX', 1000) end");
  background_import running(fixture.arguments(source.address, "--follow"));
  running.await_output("Verified: 1000 keys");
  running.await_output("Following");
  source.run({"ACL SETUSER default -psync -sync -scan -dump"});
  REQUIRE(fixture.call("ACL SETUSER default -psync -sync -scan -restore -pexpireat") == "+OK");
  source.run({"SET last v"});
  check_import(running.cut_over(), 0, "Caught up");
  fixture.check_same_replies({"DBSIZE", "PEXPIRETIME 1", "PEXPIRETIME 1000"});
}

TEST_CASE("import: --follow restores what the target has expired while its extension was on the way") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  background_import running(fixture.arguments(source.address, "--follow"));
  running.await_output("Following");
  source.run({"SET early v"});
  source.await_import();
  running.signal(SIGSTOP);
  // Transactions keep the keys alive in the source, however slow the test is.
  source.run({"MULTI", "SET extended v PX 200", "PEXPIRE extended 1000000", "SET counter 5 PX 200",
              "INCR counter", "PERSIST counter", "SADD set a b", "PEXPIRE set 200", "SUNIONSTORE union set",
              "RENAME set renamed", "MOVE renamed 3", "SWAPDB 3 4", "SELECT 4", "PERSIST renamed", "SELECT 0",
              "SET gone 1 PX 200", "INCR gone", "EXEC"});
  if (source.process.version() >= redis_version{7, 4} || source.process.is_valkey())
    source.run({"MULTI", "HSET hash a 1 b 2", "HPEXPIRE hash 200 FIELDS 1 a", "HINCRBY hash a 1",
                "HPEXPIRE hash 1000000 FIELDS 1 a", "HSETEX last PX 200 FIELDS 1 a 1", "EXPIRE last 1000",
                "HSET last b 2", "EXEC"});
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  running.signal(SIGCONT);
  source.run({"INCR counter"});
  check_import(running.cut_over(), 0, "Caught up");
  check_import(fixture.compare(), 0, "Verified");
  fixture.check_same_replies({"PEXPIRETIME extended", "SCARD union", "INCR counter", "EXISTS gone"});
}

TEST_CASE("import: --follow keeps the TTL of a hash whose last field the target has expired") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  if (source.client.execute(import_args("HSETEX replaced EX 1000 FIELDS 1 absent 1")).starts_with('-')) {
    MESSAGE("skipped: the source has no HSETEX");
    return;
  }
  background_import running(fixture.arguments(source.address, "--follow"));
  running.await_output("Following");
  // The stream gives each hash a long TTL for a field that it does not have in the end.
  source.run({"SADD set m", "SUNIONSTORE replaced set", "SREM replaced m", "HSET replaced a 1",
              "HSET expire a 1", "HEXPIRE expire 1000 FIELDS 2 a absent", "HSET getex a 1",
              "HGETEX getex EX 1000 FIELDS 2 a absent"});
  source.await_import();
  running.signal(SIGSTOP);
  for (const std::string key : {"replaced", "expire", "getex"})
    source.run({"MULTI", "EXPIRE " + key + " 1000", "HPEXPIRE " + key + " 200 FIELDS 1 a",
                "HSET " + key + " b 2", "EXEC"});
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  running.signal(SIGCONT);
  check_import(running.cut_over(), 0, "Caught up");
  fixture.check_same_replies({"PEXPIRETIME replaced", "PEXPIRETIME expire", "PEXPIRETIME getex"});
}

TEST_CASE("import: --follow copies a key again if the target cannot replay its command") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  REQUIRE(fixture.call("MSET text v number 5") == "+OK");
  source.run({"PFADD dense a", "RPUSH list 2 1", "MSET weight:1 9 weight:2 8"});
  background_import running(fixture.arguments(source.address, "--follow --add"));
  running.await_output("Following");
  source.run({"PFDEBUG TODENSE dense", "PFADD dense b", "MULTI", "INCR n", "INCR text", "EXEC", "INCR number",
              "SORT list BY weight:* STORE sorted"});
  for (int n = 0; n < 2'000; ++n) // the copies are made between these writes
    source.run({"MULTI", "INCR n", "SORT list BY weight:* STORE sorted", "RPUSH sorted x", "EXEC"});
  check_import(running.cut_over(), 0, "Caught up");
  check_import(fixture.compare(), 0, "Verified: 8 keys");
}

TEST_CASE("import: --follow applies the writes that only newer sources have") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  background_import running(fixture.arguments(source.address, "--follow"));
  running.await_output("Following");
  // A source rejects those that it does not have. TROUPE_REDIS_SERVER selects the source.
  const auto attempt = [&source](const std::vector<std::string>& commands) {
    for (const auto& command : commands)
      source.client.execute(import_args(command));
  };
  attempt({"SET k a",
           "SET k b IFNE x",
           "SET k c IFDNE 0000000000000000 GET",
           "SET k d IFEQ c KEEPTTL",
           "SET gone a",
           "DELEX gone IFEQ a",
           "DELIFEQ gone a",
           "INCREX n BYINT 2 EX 1000",
           "MSETEX 2 a 1 b 6 NX EX 1000",
           "BITOP DIFF diff b a",
           "BITOP ONE one a b",
           "HSETEX h FNX EX 1000 FIELDS 2 a 1 b 2",
           "HEXPIRE h 2000 GT FIELDS 1 a",
           "HGETDEL h FIELDS 1 b",
           "GEOADD geo 1 1 m",
           "ZUNIONSTORE counts 1 geo AGGREGATE COUNT",
           "GEOSEARCHSTORE found geo BYPOLYGON 3 0 0 3 0 0 3",
           "XADD once IDMP p i * f v",
           "XADD once IDMPAUTO p * f w",
           "XCFGSET once IDMP-DURATION 1000",
           "XADD once IDMP p j * f v"});
  int count = 0;
  for (const std::string mode : {"KEEPREF", "DELREF", "ACKED"})
    for (const auto& change :
         {"XDELEX {} " + mode + " IDS 4 1 2 4 6", "XACKDEL {} g " + mode + " IDS 4 1 2 4 6",
          "XTRIM {} MAXLEN 1 " + mode, "XADD {} " + mode + " MAXLEN 2 7 f v",
          std::string("XNACK {} g FAIL IDS 1 2")}) {
      const auto key = fmt::format("stream{}", ++count);
      for (int id = 1; id <= 6; ++id)
        source.run({fmt::format("XADD {} {} f v", key, id)});
      attempt({"XGROUP CREATE " + key + " g 0", "XREADGROUP GROUP g c COUNT 4 STREAMS " + key + " >",
               "XGROUP CREATE " + key + " h 1", "XREADGROUP GROUP h c COUNT 1 STREAMS " + key + " >",
               fmt::format(fmt::runtime(change), key)});
    }
  check_import(running.cut_over(), 0, "Caught up");
  check_import(fixture.compare(), 0, "Verified");
}

TEST_CASE("import: the cut-over reports writers that have not stopped, but not keys that expire") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  background_import running(fixture.arguments(source.address, "--follow"));
  running.await_output("Following");
  SUBCASE("keys that expire") {
    source.script("for n = 1, 1000 do redis.call('SET', n, 'v', 'PX', 5 * n);"
                  "redis.pcall('HSETEX', 'h' .. n, 'PX', 5 * n, 'FIELDS', 1, 'f', 'v') end");
    check_import(running.cut_over(), 0, "Caught up");
  }
  SUBCASE("a writer") {
    const std::jthread writer([&source](const std::stop_token& stop) {
      while (!stop.stop_requested())
        source.client.execute({"INCR", "n"});
    });
    await([&] { return fixture.call("EXISTS n") == ":1"; });
    check_import(running.cut_over(), 1, "still has writers");
  }
}

TEST_CASE("import: --follow goes on after a key that it cannot copy") {
  if (!is_installed())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  background_import running(fixture.arguments(source.address, "--follow"));
  running.await_output("Following");
  source.execute({"RPUSH", "long", std::string(17 << 20, 'x')});
  running.await_output("\"long\" is skipped");
  source.run({"SET later v"});
  check_import(running.cut_over(), 1, "incomplete: it has skipped 1 item");
  CHECK(fixture.call("EXISTS later") == ":1");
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
  check_import(running.cut_over(), 0, "Caught up");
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
  SUBCASE("a full target") {
    REQUIRE(fixture.call("CONFIG SET maxmemory 1") == "+OK");
    source.run({"SET more v"});
    check_import(running.finish(), 2, "OOM");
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

// ---- shards

namespace {

constexpr const char* import_library =
    "#!lua name=lib\nredis.register_function('one', function() return 1 end)";

/// Has the same slots as `two_shards`, except for 4000 to 8191.
struct redis_cluster {
  import_source low{true}, high{true};

  redis_cluster() {
    low.run({"CLUSTER ADDSLOTSRANGE 0 3999", "CLUSTER SET-CONFIG-EPOCH 1"});
    high.run({"CLUSTER ADDSLOTSRANGE 4000 16383", "CLUSTER SET-CONFIG-EPOCH 2"});
    low.run({fmt::format("CLUSTER MEET 127.0.0.1 {} {}", high.port, high.bus_port)});
    for (auto* const node : {&low, &high})
      await([&] {
        return node->client.execute({"CLUSTER", "INFO"}).find("cluster_state:ok") != std::string::npos;
      });
  }
};

void expect_outcome(const command_result& result, int status, std::string_view text) {
  INFO(result.output);
  CHECK(result.status == status);
  CHECK(result.contains(text));
}

} // namespace

TEST_CASE("import: shards get their own keys and all functions, and only database 0") {
  if (!is_installed())
    return;
  import_source source;
  const two_shards target;
  const temp_directory directory;
  const auto to = " --to " + join_address(target.high);
  const auto compare = fmt::format("compare {} {}", source.address, join_address(target.high));
  source.script("for n = 1, 5000 do redis.call('SET', n, n) redis.call('SET', '{b}' .. n % 1500, n) end");
  source.execute({"FUNCTION", "LOAD", import_library});
  expect_outcome(run_server_command("import " + source.save(directory) + to), 0, "Verified: 6500 keys");
  CHECK(redis_client(target.low.port()).get("{b}1") == "4501");

  REQUIRE(redis_client(target.low.port()).call("FUNCTION FLUSH") == "+OK");
  expect_outcome(run_server_command(compare), 1, "is missing in " + join_address(target.low));
  REQUIRE(redis_client(target.low.port()).call("SET b extra") == "+OK");
  expect_outcome(run_server_command("import " + source.address + to), 2, "is not empty");
  expect_outcome(run_server_command("import --replace " + join_address(target.low) + to), 2,
                 "the same store");
  source.run({"SELECT 3", "SET other 1"});
  expect_outcome(run_server_command("import --replace " + source.address + to), 2, "has keys in database 3");
  CHECK(redis_client(target.low.port()).get("b") == "extra");
  source.run({"FLUSHDB"});
  expect_outcome(run_server_command("import --replace " + source.address + to), 0, "Verified: 6500 keys");
}

TEST_CASE("import: --follow keeps the order of writes while the target moves slots") {
  if (!is_installed())
    return;
  import_source source;
  const two_shards target;
  const auto arguments =
      fmt::format("{} --to {} --follow --replace", source.address, join_address(target.low));
  background_import import(arguments);
  import.await_output("Following.");
  source.run({"SET gone 1", "SET b gone", "FLUSHALL"});
  source.execute({"FUNCTION", "LOAD", import_library});
  // These commands span slots.
  source.run({"MSET a 1 c 2 d 3 e 4", "DEL c d", "SADD s x y", "SADD t z", "SUNIONSTORE u s t", "RENAME e f",
              "MULTI", "INCR a", "INCR f", "EXEC", "PUBLISH channel message"});
  for (int round = 0; round < 4; ++round) {
    source.script("for n = 1, 3000 do redis.call('RPUSH', 'b', n) end");
    two_shards::move_slot(two_shards::low_slot, round % 2 == 0 ? target.low : target.high,
                          round % 2 == 0 ? target.high : target.low);
    source.run({"RPUSH b moved"});
    source.await_import();
  }
  expect_outcome(import.cut_over(), 0, "Caught up");
  expect_outcome(run_server_command(fmt::format("compare {} {}", source.address, join_address(target.high))),
                 0, "Verified: 6 keys");

  background_import second(arguments);
  second.await_output("Following.");
  source.run({"MOVE a 1"});
  expect_outcome(second.finish(), 2, "shards have only database 0");
}

TEST_CASE("import: --follow copies all masters of a Redis Cluster, and notices a resharding") {
  if (!is_installed())
    return;
  redis_cluster source;
  const two_shards target;
  source.low.run({"SET b 1"});
  source.high.run({"SET a 1", "SET c 1"});
  const auto arguments =
      fmt::format("{} --to {} --follow --replace", source.low.address, join_address(target.low));
  background_import import(arguments);
  import.await_output("Following.");
  for (auto* const master : {&source.low, &source.high})
    master->execute({"FUNCTION", "LOAD", import_library});
  source.low.run({"INCR b"});
  source.high.run({"INCR a", "DEL c"});
  expect_outcome(import.cut_over(), 0, "from the 2 shards");
  const auto compare = fmt::format("compare {} {}", source.high.address, join_address(target.high));
  expect_outcome(run_server_command(compare), 0, "Verified: 2 keys");
  expect_outcome(run_server_command(compare + " --one-shard"), 1, "\"b\": is only in");

  background_import second(arguments);
  second.await_output("Following.");
  const auto id = source.high.client.execute({"CLUSTER", "MYID"}).substr(5, 40);
  for (auto* const master : {&source.high, &source.low})
    master->execute({"CLUSTER", "SETSLOT", "0", "NODE", id});
  expect_outcome(second.cut_over(), 2, "the source has moved a slot");
}
