// What the leader assumes about a write and a snapshot, so that it can keep room for both.

#include "server/store/operations.hpp"
#include "server/store/snapshots/snapshot_serializer.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::disk_usage {

namespace {

using cluster::disk_level;

void check_snapshot_bound(keyspace_fixture& node) {
  const auto bytes = node.snapshot().size();
  REQUIRE(bytes + bytes / 128 <= store::max_snapshot_bytes(node.state.state())); // with the file's blocks
}

/// Applies the command, and checks the bounds on its growth if it needs no trial.
void check_growth(keyspace_fixture& node, const std::vector<std::string>& args) {
  const cluster::operation op = cluster::run_command{to_command(args)};
  const auto before = node.state.used_bytes();
  node.submit(op);
  if (store::is_read_only(op) || store::needs_trial(op))
    return;
  CAPTURE(args.front());
  REQUIRE(node.state.used_bytes() <= before + store::max_growth(op));
  REQUIRE(store::max_growth(op) <= store::max_growth_of_entry(cluster::encode_payload({{}, 0, op}).size()));
}

} // namespace

TEST_CASE("disk usage: no shape of data has a snapshot beyond the bound") {
  // The number replaces {0}, and its remainder of 100 replaces {1}.
  for (const std::string_view pattern :
       {"SET {0} v PX 9999999999999", "SETRANGE k {0}00 x", "RPUSH k \"\"", "SADD k{1} {0}", "SADD k {0}",
        "HSET k{1} {0} \"\"", "HSETEX k PX 9999999999 FIELDS 1 {0} v", "ZADD k{1} 0.{0}1 {0}",
        "ZADD k 0.{0}1 {0}", "XADD k * \"\" \"\"", "XGROUP CREATE k {0} $ MKSTREAM", "PFADD k{1} {0}"}) {
    CAPTURE(pattern);
    keyspace_fixture node;
    for (int n = 1; n <= 3'000; ++n)
      node.run(fmt::format(fmt::runtime(pattern), n, n % 100));
    REQUIRE(node.state.used_bytes() > 3'000);
    check_snapshot_bound(node);
  }
}

TEST_CASE("disk usage: the bound covers data that is larger in a snapshot than in used_memory") {
  keyspace_fixture node;
  SUBCASE("full packed sorted sets") {
    for (int n = 0; n < 100 * 115; ++n)
      node.execute({"ZADD", std::to_string(n / 115), "0.1", std::string(1, static_cast<char>(n % 115))});
  }
  SUBCASE("watched keys") {
    for (int n = 0; n < 1'000; ++n)
      node.submit(cluster::watch_keys{command{std::to_string(n)}, true});
  }
  REQUIRE(node.snapshot().size() > node.state.used_bytes());
  check_snapshot_bound(node);
}

TEST_CASE("disk usage: a cheap write adds no more than its bound") {
  keyspace_fixture node;
  const auto offset = std::to_string(16 << 10);
  check_growth(node, {"SETRANGE", "padded", offset, "x"});
  check_growth(node, {"SETBIT", "bits", std::to_string(8 * (16 << 10)), "1"});
  check_growth(node, {"INCRBYFLOAT", "digits", "1e4000"});
  node.run("SETRANGE text 8000 x");
  for (int n = 0; n < 300; ++n)
    check_growth(node, {"APPEND", "text", "x"});
  for (const std::string key : {"s", "t"}) {
    node.execute({"XGROUP", "CREATE", key, "g", "0", "MKSTREAM"});
    for (int n = 0; n < 1'000; ++n)
      node.execute({"XADD", key, "*", "f", "v"});
  }
  check_growth(node,
               split_args("XREADGROUP GROUP g " + std::string(1'000, 'c') + " COUNT 1000 STREAMS s t > >"));
  for (int n = 0; n < 2'000; ++n) // they all change their encoding on the way
    for (const std::string_view line : {"SADD set {}", "ZADD zset 1 {}", "HSET hash {} v", "PFADD hll {}"})
      check_growth(node, split_args(fmt::format(fmt::runtime(line), n)));
}

TEST_CASE("disk usage: only deletions may use the margin") {
  keyspace_fixture node;
  const auto tolerated = [&](const cluster::operation& op) {
    node.run("SET lock owner");
    node.submit(op);
    return store::classify_write(node.last_logged).tolerated;
  };
  const auto single = [&](std::string_view line) {
    return tolerated(cluster::run_command{to_command(line)});
  };
  for (const auto* const line : {"DEL k", "HDEL k f", "LPOP k", "XACK k g 1", "SCRIPT FLUSH",
                                 "EVAL \"return redis.call('del','lock')\" 0"})
    CHECK_MESSAGE(single(line) == disk_level::low, line);
  for (const auto* const line :
       {"SET k v", "PUBLISH c m", "EXPIRE lock 9", "RENAME lock key", "SMOVE a b m", "SCRIPT LOAD return",
        "EVAL return 0", "EVAL \"redis.call('del','lock') redis.call('publish','c','m')\" 0"})
    CHECK_MESSAGE(single(line) == disk_level::ok, line);
  CHECK(single("FLUSHALL") == disk_level::full);
  CHECK(tolerated(multi({"GET k", "DEL k"})) == disk_level::low);
  CHECK(tolerated(multi({"GET k"})) == disk_level::ok);
  CHECK(tolerated(multi({"DEL k", "EVAL \"redis.call('set','k','v')\" 0"})) == disk_level::ok);
}

} // namespace troupe::test::disk_usage
