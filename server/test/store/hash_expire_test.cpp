// TTLs on hash fields.

#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::hash_expiry {

namespace {

struct expiry_fixture : keyspace_fixture {
  expiry_fixture() { options.notifications = store::all_event_classes; }

  /// Adds the fields `f0`, `f1` and so on.
  void add_fields(const std::string& key, int count, int ttl_ms) {
    auto args = split_args(fmt::format("HSETEX {} PX {} FIELDS {}", key, ttl_ms, count));
    for (int n = 0; n < count; ++n)
      args.insert(args.end(), {fmt::format("f{}", n), "1"});
    REQUIRE(execute(args) == ":1\r\n");
  }
  /// Creates a hash with more expired fields than the entries of a test reclaim. They sort before later keys.
  void create_backlog() {
    add_fields("backlog", 30'000, 1);
    run("HSET backlog live 1");
  }
  bool has_backlog() const { return state.next_expiry() <= now; }

  static std::string names_of(const std::vector<store::event>& events) {
    std::string text;
    for (const auto& event : events)
      text += std::get<store::notification>(event).name + " ";
    return text;
  }
  std::string events_of(std::string_view line) {
    return names_of(submit(cluster::run_command{to_command(line)}).events);
  }
  std::string events_after(int ms) { return names_of(state.advance_time(now = {now.ms + ms}, options)); }
};

} // namespace

TEST_SUITE_BEGIN("keyspace");

TEST_CASE("field TTLs: commands set, keep, report and clear them") {
  keyspace_fixture().check_transcript(R"(
    HSET h a 1 b 2 c 3 -> 3
    HEXPIRE h 10 FIELDS 3 a b none -> [1 1 -2]
    HPEXPIRE h 20000 GT FIELDS 2 a c -> [1 0]
    HPEXPIREAT h 1005000 FIELDS 2 b c XX -> [1 0]
    HEXPIRETIME h FIELDS 3 a b c -> [1020 1005 -1]
    HINCRBY h a 1 -> 2
    HINCRBYFLOAT h a 1 -> "3"
    HSETEX h KEEPTTL FIELDS 1 a 4 -> 1
    HSET h b 5 -> 0
    HTTL h FIELDS 2 a b -> [20 -1]
    HPERSIST h FIELDS 3 a b none -> [1 -1 -2]
    HGETEX h PX 5 FIELDS 2 a none -> ["4" nil]
    HPTTL h FIELDS 1 a -> [5]
    HSETEX h FNX FIELDS 2 a 0 d 0 -> 0
    HSETEX h NX FIELDS 1 d 0 -> 0
    HEXPIRE h 1 FIELDS 2 a -> ERR numfields should be greater than 0 and match the provided number of fields
    HEXPIRE h -1 FIELDS 1 a -> ERR invalid expire time in 'hexpire' command
    HEXPIRE h 0 FIELDS 1 a -> [2]
    HGETDEL h FIELDS 3 b c c -> ["5" "3" nil]
    EXISTS h -> 0
  )");
}

TEST_CASE("field TTLs: no command sees an expired field before it is reclaimed") {
  expiry_fixture node;
  node.create_backlog();
  node.add_fields("h", 100, 5);
  node.add_fields("gone", 2, 5);
  node.check_transcript(R"(
    HSET h live 1 -> 1
    RPUSH l h -> 1
    wait 5
    HLEN h -> 1
    HKEYS h -> ["live"]
    HMGET h f0 live -> [nil "1"]
    HRANDFIELD h -3 -> ["live" "live" "live"]
    HSCAN h 0 -> ["0" ["live" "1"]]
    HTTL h FIELDS 1 f0 -> [-2]
    SORT_RO l ALPHA GET *->f0 -> [nil]
    HPERSIST h FIELDS 1 f0 -> [-2]
    HDEL h f0 -> 0
    HSET h f0 1 -> 1
    HSETNX h f1 1 -> 1
    HINCRBY h f2 5 -> 5
    HTTL h FIELDS 3 f0 f1 f2 -> [-1 -1 -1]
    HDEL h f0 f1 f2 live -> 4
    EXISTS h gone -> 0
    TYPE gone -> none
    KEYS g* -> []
    DBSIZE -> 2
    RENAME gone other -> ERR no such key
    RPUSH gone a -> 1
  )");
  CHECK(node.has_backlog());
}

TEST_CASE("field TTLs: they follow COPY, RENAME, MOVE and SWAPDB, and are independent of the key's TTL") {
  keyspace_fixture().check_transcript(R"(
    HSETEX a PX 10 FIELDS 1 f v -> 1
    TTL a -> -1
    COPY a b -> 1
    COPY a kept -> 1
    COPY a short -> 1
    HPERSIST kept FIELDS 1 f -> [1]
    PEXPIRE short 5 -> 1
    RENAME a c -> OK
    MOVE b 1 -> 1
    SWAPDB 1 2 -> OK
    wait 9
    EXISTS c kept short -> 2
    wait 1
    KEYS * -> ["kept"]
    select 2
    DBSIZE -> 0
  )");
}

TEST_CASE("field TTLs: writes and expiry emit the events of Valkey") {
  expiry_fixture node;
  CHECK(node.events_of("HSETEX h PX 10 FIELDS 3 a 1 b 2 c 3") == "new hset hexpire ");
  CHECK(node.events_of("HGETEX h PERSIST FIELDS 1 a") == "hpersist ");
  CHECK(node.events_of("HPEXPIRE h 5 FIELDS 1 a") == "hexpire ");
  CHECK(node.events_of("HEXPIRE h 0 FIELDS 1 b") == "hexpired ");
  CHECK(node.events_after(5) == "hexpired ");
  CHECK(node.events_after(5) == "hexpired del ");
  node.add_fields("h", 1, 10);
  node.run("PEXPIRE h 5");
  CHECK(node.events_after(20) == "expired ");
  CHECK(node.state.used_bytes() == 0);
}

TEST_CASE("field TTLs: expiry invalidates WATCH, and reclamation does not") {
  expiry_fixture node;
  node.create_backlog();
  const auto version = [&] { return node.run(cluster::by_node(cluster::watch_keys{{"backlog"}})); };
  const auto before = version();
  node.events_after(1);
  const auto after = version();
  CHECK(after != before);
  while (node.has_backlog())
    node.events_after(1);
  CHECK(version() == after);
}

TEST_CASE("field TTLs: a read waits for the entry that expires a field") {
  expiry_fixture node;
  node.add_fields("h", 1, 10);
  node.run("HSET h live 1");
  const wall_time due{node.now.ms + 10};
  CHECK(node.state.next_expiry() == due);
  for (const auto* const line : {"HLEN h", "SORT_RO l GET *->f0"}) {
    CHECK(node.state.needs_expiry(0, cluster::run_command{to_command(line)}, due));
    CHECK(!node.state.needs_expiry(0, cluster::run_command{to_command(line)}, {due.ms - 1}));
  }
  CHECK(!node.state.needs_expiry(0, cluster::run_command{{"HLEN", "other"}}, due));
}

TEST_CASE("field TTLs: each entry reclaims a bounded number, the same after a snapshot or a rollback") {
  expiry_fixture original, restored;
  original.create_backlog();
  original.add_fields("gone", 3, 2);
  original.run("PEXPIRE gone 3");
  const auto full_bytes = original.state.used_bytes();
  original.events_after(5);
  const auto reader = restored.state.make_snapshot_reader();
  REQUIRE(!read_in_chunks(*reader, original.snapshot(), 777));
  restored.state.load_snapshot(*reader);
  restored.now = original.now;
  int entries = 1;
  for (; original.has_backlog(); ++entries) {
    {
      const auto reverted = restored.state.make_savepoint();
      restored.state.advance_time(restored.now);
    }
    REQUIRE(restored.events_after(0) == original.events_after(0));
    REQUIRE(restored.state.used_bytes() == original.state.used_bytes());
  }
  CHECK(entries == 31);
  CHECK(restored.snapshot() == original.snapshot());
  CHECK(original.state.used_bytes() < full_bytes / 1'000);
}

TEST_CASE("field TTLs: large writes do not outrun reclamation") {
  expiry_fixture node;
  std::size_t first_bytes = 0;
  for (int round = 0; round < 8; ++round, ++node.now.ms) {
    node.add_fields(fmt::format("h{}", round), 5'000, 1);
    node.run(fmt::format("HSET h{} live 1", round));
    first_bytes = round == 0 ? node.state.used_bytes() : first_bytes;
  }
  CHECK(node.state.used_bytes() < 2 * first_bytes);
}

TEST_CASE_FIXTURE(keyspace_fixture,
                  "many keys and fields that expire in the next millisecond are all counted") {
  for (int n = 0; n < 200; ++n) {
    execute({"SET", std::to_string(n), "v", "PX", "1"});
    execute({"HSET", "h", std::to_string(n), "v"});
    execute({"HPEXPIRE", "h", "1", "FIELDS", "1", std::to_string(n)});
  }
  CHECK(run("DBSIZE") == "201");
  CHECK(run("HLEN h") == "200");
}

} // namespace troupe::test::hash_expiry
