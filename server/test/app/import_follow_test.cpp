// Tests `import --follow` and its cut-over.

#include "server/test/app/import_fixture.hpp"
#include "test/support/skip.hpp"

#include <thread>

namespace troupe::test::importing {

TEST_CASE("import: --follow applies every kind of write, with the exact TTL") {
  if (!has_redis())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  source.run({"SET flushed v"});
  auto running = fixture.follow();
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
  if (!has_redis())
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
  if (!has_redis())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  auto running = fixture.follow();
  source.run({"SET early v"});
  source.await_import();
  pause_process(running.id());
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
  if (!has_redis())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  if (source.client.execute(import_args("HSETEX replaced EX 1000 FIELDS 1 absent 1")).starts_with('-'))
    return skip_test("the source has no HSETEX");
  auto running = fixture.follow();
  // The stream gives each hash a long TTL for a field that it does not have in the end.
  source.run({"SADD set m", "SUNIONSTORE replaced set", "SREM replaced m", "HSET replaced a 1",
              "HSET expire a 1", "HEXPIRE expire 1000 FIELDS 2 a absent", "HSET getex a 1",
              "HGETEX getex EX 1000 FIELDS 2 a absent"});
  source.await_import();
  pause_process(running.id());
  for (const std::string key : {"replaced", "expire", "getex"})
    source.run({"MULTI", "EXPIRE " + key + " 1000", "HPEXPIRE " + key + " 200 FIELDS 1 a",
                "HSET " + key + " b 2", "EXEC"});
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  running.signal(SIGCONT);
  check_import(running.cut_over(), 0, "Caught up");
  fixture.check_same_replies({"PEXPIRETIME replaced", "PEXPIRETIME expire", "PEXPIRETIME getex"});
}

TEST_CASE("import: --follow copies a key again if the target cannot replay its command") {
  if (!has_redis())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  REQUIRE(fixture.call("MSET text v number 5") == "+OK");
  source.run({"PFADD dense a", "RPUSH list 2 1", "MSET weight:1 9 weight:2 8"});
  auto running = fixture.follow("--add");
  source.run({"PFDEBUG TODENSE dense", "PFADD dense b", "MULTI", "INCR n", "INCR text", "EXEC", "INCR number",
              "SORT list BY weight:* STORE sorted"});
  for (int n = 0; n < 2'000; ++n) // the copies are made between these writes
    source.run({"MULTI", "INCR n", "SORT list BY weight:* STORE sorted", "RPUSH sorted x", "EXEC"});
  check_import(running.cut_over(), 0, "Caught up");
  check_import(fixture.compare(), 0, "Verified: 8 keys");
}

TEST_CASE("import: --follow applies the writes that only newer sources have") {
  if (!has_redis())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  auto running = fixture.follow();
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
  if (!has_redis())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  auto running = fixture.follow();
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
  if (!has_redis())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  auto running = fixture.follow();
  source.execute({"RPUSH", "long", std::string(17 << 20, 'x')});
  running.await_output("\"long\" is skipped");
  source.run({"SET later v"});
  check_import(running.cut_over(), 1, "incomplete: it has skipped 1 item");
  CHECK(fixture.call("EXISTS later") == ":1");
}

TEST_CASE("import: --follow applies each write once across a reconnection and a leader change") {
  if (!has_redis())
    return;
  import_source source;
  three_node_cluster cluster;
  background_import running(
      fmt::format("{} --to {} --follow", source.address, join_address(cluster.nodes[1])), "Following.");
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
  if (!has_redis())
    return;
  import_fixture fixture;
  auto& source = fixture.source;
  source.run({"PFADD k a", "CONFIG SET repl-backlog-size 16384"});
  auto running = fixture.follow("--add");
  SUBCASE("a full target") {
    REQUIRE(fixture.call("CONFIG SET maxmemory 1") == "+OK");
    source.run({"SET more v"});
    check_import(running.finish(), 2, "OOM");
  }
  SUBCASE("a flush of a shared target") {
    source.run({"FLUSHALL"});
    check_import(running.finish(), 2, "cannot replicate FLUSHALL");
  }
  // DEBUG REPLICATE lets any Redis send what only the clusters of Redis 8 and Valkey 9 do.
  SUBCASE("slots that Redis has trimmed") {
    source.run({"DEBUG REPLICATE TRIMSLOTS RANGES 1 0 100"});
    check_import(running.cut_over(), 2, "cannot replicate TRIMSLOTS");
  }
  SUBCASE("a slot that Valkey has flushed") {
    source.run({"DEBUG REPLICATE cluster flushslot 100"});
    check_import(running.cut_over(), 2, "cannot replicate CLUSTER flushslot");
  }
  SUBCASE("an atomic slot migration") {
    source.run({"DEBUG REPLICATE CLUSTER SYNCSLOTS CONF ASM-TASK task"});
    check_import(running.cut_over(), 2, "the source has moved a slot");
  }
  SUBCASE("a gap in the stream") {
    source.run({"MULTI", "CLIENT KILL TYPE replica"});
    for (int n = 0; n < 20; ++n)
      source.execute({"SET", "filler", std::string(20'000, 'x')});
    source.run({"EXEC"});
    check_import(running.finish(), 2, "repl-backlog-size");
  }
}

} // namespace troupe::test::importing
