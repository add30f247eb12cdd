// Memory accounting, and the verdicts that follow from it. undo_test.cpp has the property test.

#include "server/store/execution/oom.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::maxmemory {

namespace {

const std::string oom(store::oom_error);
const std::string rolled_back(store::hard_limit_error);
const std::string aborted = "EXECABORT Transaction discarded because of: " + oom;
const std::string large(3'000, 'v');

struct limited_store : keyspace_fixture {
  /// The hard limit is 2,000 bytes above `maxmemory`.
  limited_store() {
    state.set_gauges({}); // only the data counts, because any script needs more heap than that
    run(set_limit("max-request-memory", 2'000));
  }

  void set_maxmemory(std::uint64_t bytes) { REQUIRE(run(set_limit("maxmemory", bytes)) == "OK"); }
  std::uint64_t maxmemory() const { return state.state().limits.maxmemory; }
  std::string eval(const std::string& script) { return format_reply(execute({"EVAL", script, "0", large})); }
};

} // namespace

TEST_SUITE_BEGIN("maxmemory");

TEST_CASE("accounting is the same on every platform and in every release of a cluster version") {
  const std::string name(100, 'n');
  struct growth {
    std::string line;
    std::size_t bytes;
  };
  const growth steps[] = {
      {"SET s v", 40},
      {"SETRANGE s 999 v", 1056},
      {"EXPIRE s 100", 40},
      {"RPUSH l a " + name, 253},
      {"HSET h f v", 88},
      {"HSET h f " + name, 178},
      {"SADD t 1 2", 88},
      {"SADD t " + name, 218},
      {"ZADD z 1 a", 88},
      {"ZADD z 1 " + name, 300},
      {"XADD x 1 f v", 235},
      {"XGROUP CREATE x g 0", 130},
      {"XREADGROUP GROUP g c STREAMS x >", 160},
      {"SCRIPT LOAD \"return 1\"", 200},
      {"FUNCTION LOAD \"#!lua name=a\nredis.register_function(('f'):rep(500), function() end)\"", 1480}};
  keyspace_fixture node;
  for (const auto& step : steps) {
    const auto before = node.state.used_bytes();
    node.run(step.line);
    CHECK_MESSAGE(node.state.used_bytes() - before == step.bytes, step.line);
  }
}

TEST_CASE("a pipeline overruns maxmemory by at most one entry") {
  keyspace_fixture node;
  node.run(set_limit("maxmemory", 250'000));
  for (int n = 0; n < 10; ++n)
    CHECK(node.run(fmt::format("SETRANGE {} 99999 x", n)) == (n < 3 ? "100000" : oom));
  CHECK(node.run("DEL 0") == "1");
  CHECK(node.run("SET k v") == "OK");
}

TEST_CASE_FIXTURE(limited_store, "expired keys stop counting before they are reclaimed") {
  for (int n = 0; n < 4'500; ++n) // more than one entry reclaims
    run(fmt::format("SET {} v PX 10", n));
  set_maxmemory(1'000);
  CHECK(run("SET k v") == oom);
  now.ms += 10;
  CHECK(run("SET k v") == "OK");
  const auto& database = state.state().databases[0];
  CHECK(database.items().size() > 1);
  CHECK(state.used_bytes() == database.used_bytes("k"));
}

TEST_CASE("a large write reclaims expired keys in proportion") {
  keyspace_fixture node;
  for (int n = 0; n < 4'500; ++n)
    node.run(fmt::format("SET {} v PX 10", n));
  node.now.ms += 10;
  node.run("SETRANGE k 99999 x");
  CHECK(node.state.state().databases[0].items().size() == 1);
}

TEST_CASE("a write that replaces a large value frees the old one") {
  keyspace_fixture node;
  std::vector<std::string> members{"SADD", "source"};
  for (int n = 0; n < 20'000; ++n)
    members.push_back(fmt::format("m{}", n));
  node.execute(members);
  for (int round = 0; round < 3; ++round)
    CHECK(node.run("ZUNIONSTORE target 1 source") == "20000");
  CHECK(node.state.state().shared.lazy_free.empty());
}

TEST_CASE("a write reports the copy of a page that a snapshot holds") {
  keyspace_fixture node;
  const auto allocated_by = [&](std::string_view line) {
    return node.submit(cluster::run_command{to_command(line)}).allocated_bytes;
  };
  CHECK(allocated_by("SETRANGE k 99999 x") >= 100'000);
  CHECK(allocated_by("SETBIT k 0 1") == 0);
  const auto snapshot = node.state.take_snapshot();
  CHECK(allocated_by("SETBIT k 1 1") >= store::byte_string::page_bytes);
  CHECK(allocated_by("RENAME k l") < 1'000);
}

TEST_CASE_FIXTURE(limited_store, "--maxmemory applies only if the limit has never been set") {
  run(cluster::by_node(cluster::change_settings{{{"maxmemory", "5000"}}, true}));
  run(cluster::by_node(cluster::change_settings{{{"maxmemory", "6000"}}, true}));
  CHECK(maxmemory() == 5'000);
  set_maxmemory(0);
  limited_store restored;
  const auto reader = restored.state.make_snapshot_reader();
  REQUIRE(!reader->read(snapshot(), true));
  restored.state.load_snapshot(*reader);
  restored.run(cluster::by_node(cluster::change_settings{{{"maxmemory", "5000"}}, true}));
  CHECK(restored.maxmemory() == 0);
}

TEST_CASE_FIXTURE(limited_store, "a transaction is checked once, before its first command") {
  set_maxmemory(100);
  CHECK(run(multi({"SET a 1", "SET b 1", "SET c 1"})) == "[OK OK OK]");
  CHECK(run(multi({"DEL a b c", "SET d 1"})) == aborted);
  CHECK(run(multi({"DEL a b c", "SET d 1", "EVAL \"return 1\" 0"})) == aborted);
  CHECK(run(multi({"GET a", "DEL a b c"})) == "[\"1\" 3]");
}

TEST_CASE_FIXTURE(limited_store, "scripts follow the rules of Redis above maxmemory") {
  set_maxmemory(1);
  CHECK(eval("return redis.pcall('incr', 'k')") == oom);
  CHECK(eval("redis.call('del', 'none') return redis.call('incr', 'k')") == "1");
  CHECK(eval("#!lua\nreturn 1") == oom);
  CHECK(eval("#!lua flags=no-writes\nreturn 1") == "1");
  CHECK(eval("#!lua flags=allow-oom\nreturn redis.call('incr', 'k')") == "2");
  CHECK(run("GET k") == "\"2\""); // applying the effects did not check again
  CHECK(run("FUNCTION LOAD \"#!lua name=a\nredis.register_function('f', type)\"") == oom);
}

TEST_CASE_FIXTURE(limited_store, "a request that grows beyond the hard limit is rolled back whole") {
  run("SET k v");
  run(set_limit("max-request-memory", 100'000));
  const std::string comment(40'000, 'v');
  set_maxmemory(1'000);
  const auto grow = [&](const std::string& script) {
    return format_reply(execute({"EVAL", "#!lua flags=allow-oom\n" + script, "0"}));
  };
  REQUIRE(grow("redis.call('setrange', 'first', 60000, 1)") == "nil");
  options.notifications = store::all_event_classes;
  const auto before = snapshot();
  const auto result = submit(cluster::run_command{to_command(std::vector<std::string>{
      "EVAL", "redis.call('del', 'k') redis.call('publish', 'c', 'm') redis.call('setrange', 'l', 60000, 1)",
      "0"})});
  CHECK(format_reply(result.reply) == rolled_back);
  CHECK(result.events.empty());
  CHECK(run(multi({"DEL k", "SCRIPT LOAD --" + comment})) == rolled_back);
  CHECK(grow("redis.call('setrange', 'l', 60000, 1)") == rolled_back);
  CHECK(run("SCRIPT LOAD --" + comment) == rolled_back);
  CHECK(snapshot() == before);
}

TEST_CASE_FIXTURE(limited_store, "above the hard limit, only commands that cannot grow the data succeed") {
  for (const auto& line : {"SET l " + large, std::string("MSET a 1 b 1"), std::string("XADD x 1 f v"),
                           std::string("XGROUP CREATE x g 0")})
    run(line);
  set_maxmemory(1);
  CHECK(run("RENAME a " + large) == oom);
  CHECK(run("XREADGROUP GROUP g c STREAMS x >") == oom);
  CHECK(run("EXPIRE a 10") == "1");
  CHECK(eval("return redis.call('del', 'b')") == "1"); // frees less than caching it would take
}

TEST_CASE_FIXTURE(limited_store, "a rollback returns the memory of a string that has grown") {
  run("SETRANGE k 999 v");
  CHECK(run(multi({"APPEND k " + large, "COPY k l"})).starts_with("ERR request exceeds max-request-memory"));
  CHECK(store::value_bytes(state.state().databases[0].find("k")->value) == 1'024);
}

TEST_SUITE_END();

} // namespace troupe::test::maxmemory
