// Tests a one-time import, and `compare`.

#include "server/test/app/import_fixture.hpp"

namespace troupe::test::importing {

TEST_CASE("import: copies all types, TTLs, databases and functions from any kind of source") {
  if (!has_redis())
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

TEST_CASE("import: an endless stream that is no RDB file does not fill the disk") {
  check_import(run_admin_command("compare /dev/zero /dev/zero", "ulimit -f 10000;"), 2,
               "this is not an RDB file");
}

TEST_CASE("import: the data leaves Troupe for Redis or Valkey as it came") {
  if (!has_redis())
    return;
  import_fixture fixture;
  add_all_types(fixture.source);
  // Versions of Redis and Valkey differ in how they encode a stream element of this size.
  fixture.source.run({"SELECT 0", "XADD odd 1 f " + std::string(16'378, 'x'), "XADD odd 2 f v"});
  check_import(fixture.run(fixture.source.address), 0, "Verified: 12 keys");
  // Troupe's DUMP has an appendix for a consumer that has never been active.
  REQUIRE(fixture.call("XGROUP CREATECONSUMER stream group idle") == ":1");
  import_source target;
  const bool has_field_ttls = target.call("HTTL hash FIELDS 1 1") == "*1";
  if (has_field_ttls)
    for (const auto port : {fixture.source.port, fixture.target.port()})
      REQUIRE(redis_client(port).call("HPEXPIREAT hash 20000005000000 FIELDS 1 1") == "*1");
  const auto leave = fmt::format("import {} --to {} ", join_address(fixture.target), target.address);
  check_import(run_admin_command(leave + "--follow"), 2, "replication is not supported");
  CHECK(target.call("DBSIZE") == ":0");
  for (const auto* const options : {"", "--replace --scan"}) {
    check_import(run_admin_command(leave + options), 0, "Verified: 12 keys");
    for (const auto* const command :
         {"XRANGE odd - +", "XRANGE stream - +", "XPENDING stream group", "LRANGE list 0 -1", "PFCOUNT hll",
          "ZRANGE zset 0 -1 WITHSCORES", "SCARD set", "HLEN hash", "EXISTS empty gone", "FCALL f 0"})
      CHECK_MESSAGE(target.client.execute(import_args(command)) ==
                        fixture.source.client.execute(import_args(command)),
                    std::string(command));
    CHECK(target.call("TTL expiring").starts_with(":2000000"));
    if (has_field_ttls)
      CHECK(target.client.execute(import_args("HPEXPIRETIME hash FIELDS 1 1")) ==
            "*1\r\n:20000005000000\r\n");
  }
}

TEST_CASE("import: a held pop is copied, or reported as missing by a scan") {
  server_process source, target;
  source.start({"--redeliver-pops", "queue"});
  target.start();
  redis_client worker(source.port()), admin(source.port());
  REQUIRE(admin.call("RPUSH queue held waiting") == ":2");
  REQUIRE(admin.call("SETRANGE long 1000000 x") == ":1000001");
  std::string unread = "MGET"; // the reply to the pop waits behind this one
  for (int n = 0; n < 30; ++n)
    unread += " long";
  worker.send(unread + "\r\nLPOP queue\r\n");
  await([&] { return admin.call("LLEN queue") == ":1"; });
  const auto import = fmt::format("import {} --to {} ", join_address(source), join_address(target));
  check_import(run_admin_command(import + "--scan"), 1, "every element that redeliver-pops holds is skipped");
  check_import(run_admin_command(import + "--replace"), 0, "Verified: 2 keys");
  CHECK(redis_client(target.port()).call("LLEN queue") == ":2");
}

TEST_CASE("import: a Sentinel is neither a source nor a target") {
  const reserved_port port;
  server_process node;
  node.start({"--sentinel-port", port.text()});
  node.await_serving();
  const auto sentinel = "127.0.0.1:" + port.text();
  check_import(run_admin_command(fmt::format("import {} --to {}", sentinel, join_address(node))), 2,
               "it is a Sentinel");
  check_import(run_admin_command(fmt::format("import {} --to {}", join_address(node), sentinel)), 2,
               "it is a Sentinel");
}

TEST_CASE("import: a target with data needs --replace or --add") {
  if (!has_redis())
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
  if (!has_redis())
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
  if (!has_redis())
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

TEST_CASE("import: a part of an append-only log is refused") {
  if (!has_redis())
    return;
  using namespace std::string_view_literals;
  import_fixture fixture;
  const auto base = fixture.write_file("\xFA\x08"
                                       "aof-base\xC0\x01"sv);
  check_import(fixture.run(base), 2, "the base file of an append-only directory");
  check_import(run_admin_command(fmt::format("compare {0} {0}", base)), 2, "the base file");
  check_import(fixture.run(fixture.directory.path()), 2, "start redis-server on a copy");
  // This command is as long as the mark of a diskless transfer.
  constexpr auto end = "\xFF\0\0\0\0\0\0\0\0"sv,
                 command = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$13\r\n1234567890123\r\n"sv;
  static_assert(command.size() == 40);
  check_import(fixture.run(fixture.write_file(end, command)), 2, "append-only");
  const auto renamed = fixture.directory / "appendonly.aof.2.base.rdb";
  std::filesystem::rename(fixture.write_file(""), renamed);
  check_import(fixture.run(renamed), 2, "only one file");
  CHECK(fixture.call("DBSIZE") == ":0");
  check_import(fixture.run(fixture.write_file(end, std::string(40, 'f'))), 0, "Verified: 1 key");
}

TEST_CASE(
    "import: a file that is known to be only one shard of a store is refused, unless that is asked for") {
  if (!has_redis())
    return;
  using namespace std::string_view_literals;
  import_fixture fixture;
  const auto dump = fixture.write_file("\xF4\x01\x01\x00"sv);
  check_import(fixture.run(dump), 2, "one node of a Redis Cluster");
  CHECK(fixture.call("DBSIZE") == ":0");
  check_import(fixture.run(dump, "--one-shard"), 0, "Verified: 1 key");
  check_import(fixture.run(dump, "--add"), 0, "Verified: 1 key");
}

TEST_CASE("import: a dump that is older than an append-only file is refused, unless that is asked for") {
  if (!has_redis())
    return;
  using namespace std::chrono_literals;
  import_fixture fixture;
  const auto dump = fixture.write_file("");
  const temp_directory elsewhere;
  std::filesystem::create_symlink(dump, elsewhere / "link.rdb");
  for (const auto* const name :
       {"appendonly.aof", "appendonlydir/appendonly.aof.1.incr.aof", "6380.aof", "logs/mine.1.incr.aof"}) {
    CAPTURE(name);
    const std::filesystem::path log = fixture.directory / name;
    std::filesystem::create_directories(log.parent_path());
    std::ofstream(log) << "*1\r\n$8\r\nFLUSHALL\r\n";
    std::filesystem::last_write_time(log, std::filesystem::last_write_time(dump) + 1s);
    check_import(fixture.run(dump), 2, name);
    check_import(fixture.run(elsewhere / "link.rdb"), 2, "add --ignore-aof");
    CHECK(fixture.call("DBSIZE") == ":0");
    check_import(fixture.run(dump, "--ignore-aof"), 0, "Verified: 1 key");
    const auto compare = fmt::format("compare {} {}", dump, join_address(fixture.target));
    check_import(run_admin_command(compare), 2, "add --ignore-aof");
    check_import(run_admin_command(compare + " --ignore-aof"), 0, "Verified: 1 key");
    std::filesystem::last_write_time(log, std::filesystem::last_write_time(dump) - 1s);
    check_import(fixture.run(dump, "--replace"), 0, "Verified: 1 key");
    REQUIRE(fixture.call("FLUSHALL") == "+OK");
  }
}

TEST_CASE("import: an old dump is refused although copying has made its file the newest") {
  if (!has_redis())
    return;
  using namespace std::literals;
  import_fixture fixture;
  const auto dump = fixture.directory.write("dump.rdb", "REDIS0012\xFA\x05"
                                                        "ctime\x0A"
                                                        "1700000000\x00\x01k\x01v\xFF\0\0\0\0\0\0\0\0"s);
  const auto log = fixture.directory.write("appendonly.aof", "*1\r\n$8\r\nFLUSHALL\r\n");
  std::filesystem::last_write_time(log, std::filesystem::last_write_time(dump) - 1s);
  check_import(fixture.run(dump), 2, "add --ignore-aof");
}

TEST_CASE("compare: a server is not compared with itself, but with another node of its cluster") {
  const three_node_cluster cluster;
  const auto first = join_address(cluster.nodes[0]);
  REQUIRE(redis_client(cluster.nodes[0].port()).call("SET k v") == "+OK");
  check_import(run_admin_command(fmt::format("compare {} localhost:{}", first, cluster.nodes[0].port())), 2,
               "the same server");
  check_import(run_admin_command(fmt::format("compare {} {}", first, join_address(cluster.nodes[1]))), 0,
               "Verified: 1 key");
}

TEST_CASE("import: the TTLs of KeyDB's members are reported as lost") {
  if (!has_redis())
    return;
  import_fixture fixture;
  const auto dump = fixture.write_file("\xFA\x13keydb-subexpire-key\x01m\xFA\x14keydb-subexpire-when\x01"
                                       "9");
  check_import(fixture.run(dump), 1, "KeyDB's EXPIREMEMBER is not supported");
}

TEST_CASE("import: --replace keeps the target's keys unless the source can take their place") {
  if (!has_redis())
    return;
  import_fixture fixture;
  REQUIRE(fixture.call("SET old v") == "+OK");
  std::string error = "the source has no key";
  SUBCASE("it is empty") {}
  SUBCASE("it is a replica that has not synchronized") {
    fixture.source.run({"SET k v", "REPLICAOF 127.0.0.1 1"});
    error = "not in sync with its master";
  }
  SUBCASE("it exceeds maxmemory") {
    fixture.source.run({"SETRANGE a 2000000 x", "SETRANGE b 2000000 x"});
    REQUIRE(fixture.call("CONFIG SET maxmemory 1mb") == "+OK");
    error = "but the maxmemory of";
  }
  for (const auto* const options : {"--replace", "--replace --scan"})
    check_import(fixture.run(fixture.source.address, options), 2, error);
  CHECK(fixture.call("EXISTS old") == ":1");
}

TEST_CASE("import: a node that knows only a part of its Redis Cluster is not taken for the whole") {
  if (!has_redis())
    return;
  import_fixture fixture;
  import_source part(true);
  part.run({"CONFIG SET cluster-require-full-coverage no", "CLUSTER ADDSLOTSRANGE 0 3999"});
  check_import(fixture.run(part.address), 2, "knows no shard with");
  check_import(fixture.run(part.address, "--one-shard"), 0, "has no key to compare");
}

TEST_CASE("import: an odd key or library is skipped with a warning, and the status says if data is lost") {
  if (!has_redis())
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
  if (!has_redis())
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
  if (!has_redis())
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

TEST_CASE("compare: names each key that differs") {
  if (!has_redis())
    return;
  import_fixture fixture;
  add_all_types(fixture.source);
  const auto file = fixture.source.save(fixture.directory);
  fixture.source.run({"DEL k", "SET extra v", "SELECT 0", "PFDEBUG TODENSE hll", "PFCOUNT hll",
                      "LSET list 5 x", "SMOVE set moved m1", "HSET hash 1 2", "ZINCRBY zset 0.5 1",
                      "EXPIRE expiring 100", "XACK stream group 11", "XSETID gone 7-1 ENTRIESADDED 5",
                      "DEL empty", "SADD empty m", "FUNCTION FLUSH"});
  const auto result = run_admin_command(fmt::format("compare {} {}", file, fixture.source.address));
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
      run_admin_command(fmt::format("import {} --to {}", join_address(source), join_address(target))), 0,
      "Verified: 1 key");
  REQUIRE(client.call("HPERSIST h FIELDS 1 expiring") == "*1");
  check_import(run_admin_command(fmt::format("compare {} {}", join_address(source), join_address(target))), 1,
               "\"h\": has different field TTLs");
}

} // namespace troupe::test::importing
