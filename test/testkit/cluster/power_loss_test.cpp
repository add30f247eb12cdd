// The storage-related pitfalls of docs/internals/pitfalls.md, tested with simulated power loss.

#include "test/testkit/cluster/virtual_fixture.hpp"
#include "testkit/cluster/clients/client_cluster.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace troupe::test::power_loss_test {

namespace {

replica_id other_than(const std::vector<replica_id>& all, std::set<replica_id> excluded) {
  return *std::find_if(all.begin(), all.end(), [&](replica_id id) { return !excluded.contains(id); });
}

} // namespace

TEST_CASE("pitfall 2: term, vote and log survive a power loss on any replica") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    virtual_fixture fixture(3, seed, true);
    const auto leader = fixture.elect();
    REQUIRE(fixture.put_ok(leader, "key", "value"));
    for (auto id : fixture.cluster.ids()) {
      const auto& core = fixture.cluster.core(id);
      const auto term = core.term();
      const auto vote = core.voted_for();
      const auto last = core.log().last_index();
      fixture.cluster.crash(id);
      fixture.cluster.start(id);
      CHECK(fixture.cluster.core(id).term() == term);
      CHECK(fixture.cluster.core(id).voted_for() == vote);
      CHECK(fixture.cluster.core(id).log().last_index() == last);
    }
    CHECK(fixture.value(fixture.elect(), "key") == "value");
    CHECK(fixture.cluster.violations().empty());
  }
}

TEST_CASE("pitfall 2: a power loss during an election never causes a second vote") {
  for (std::size_t operations = 1; operations <= 12; ++operations)
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
      CAPTURE(seed);
      CAPTURE(operations);
      testkit::test_cluster cluster(
          {.replicas = 3, .seed = seed, .durable = true, .wire = testkit::wire_format::course_json});
      for (auto id : cluster.ids())
        cluster.crash_in_write(id, operations + id.value);
      for (int i = 0; i < 30; ++i) {
        cluster.run_for(200ms);
        cluster.start_all();
      }
      CHECK(cluster.elect() != no_replica);
      const auto violations = cluster.verify(); // the election checker records every granted vote
      CHECK_MESSAGE(violations.empty(), violations.front());
    }
}

TEST_CASE("pitfall 16: an unsynced entry is neither acknowledged nor counted") {
  // Crash before the write, before the sync, and after the sync but before its completion is reported.
  for (const std::size_t operations : {1, 2, 3})
    for (const bool crash_leader : {false, true})
      for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        CAPTURE(seed);
        CAPTURE(operations);
        CAPTURE(crash_leader);
        virtual_fixture fixture(3, seed, true);
        const auto leader = fixture.elect();
        REQUIRE(fixture.put_ok(leader, "key", "old"));
        const auto isolated = other_than(fixture.cluster.ids(), {leader});
        const auto victim = crash_leader ? leader : other_than(fixture.cluster.ids(), {leader, isolated});
        fixture.isolate({isolated}); // the quorum now needs both other replicas
        fixture.cluster.run_until(fixture.cluster.now() + 10ms);
        fixture.cluster.crash_in_write(victim, operations);
        const auto mid = fixture.put(leader, "key", "new");
        fixture.cluster.run_until([&] { return !fixture.cluster.running(victim); },
                                  fixture.cluster.now() + 100ms);
        REQUIRE_FALSE(fixture.cluster.running(victim));
        CHECK(fixture.replies.count(mid) == 0);
        fixture.cluster.start(victim);
        fixture.heal();
        CHECK(fixture.put_ok(fixture.elect(), "other", "value"));
        const auto value = fixture.value(fixture.elect(), "key");
        CHECK((value == "new" || (value == "old" && fixture.replies.count(mid) == 0)));
        CHECK(fixture.cluster.violations().empty());
      }
}

TEST_CASE("pitfall 18: snapshot installation is atomic under power loss") {
  std::size_t hits = 0;
  for (std::size_t operations = 1; operations <= 30; ++operations)
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      CAPTURE(seed);
      CAPTURE(operations);
      testkit::test_cluster cluster({.replicas = 3,
                                     .seed = seed,
                                     .router = {.snapshot_after_bytes = 3},
                                     .durable = true,
                                     .wire = testkit::wire_format::course_json});
      const auto leader = cluster.elect();
      const auto follower = other_than(cluster.ids(), {leader});
      CHECK(cluster.put("first", "value"));
      cluster.crash(follower);
      for (int i = 0; i < 60; ++i)
        CHECK(cluster.put("key" + std::to_string(i % 20), std::string(60, 'v')));
      cluster.run_for(100ms); // snapshots are written in the background
      REQUIRE(cluster.core(leader).log().base_index() > log_index{2}); // the follower needs a snapshot
      cluster.crash_in_write(follower, operations);
      cluster.start(follower);
      cluster.run_for(1s);
      hits += cluster.running(follower) ? 0 : 1;
      cluster.start(follower);
      cluster.run_for(3s);
      REQUIRE(cluster.running(follower));
      CHECK(cluster.core(follower).commit_index() == cluster.core(cluster.elect()).commit_index());
      CHECK(cluster.value(follower, "first") == "value");
      const auto violations = cluster.verify();
      CHECK_MESSAGE(violations.empty(), violations.front());
    }
  CHECK(hits > 30);
}

TEST_CASE("pitfall 18: entries after a local snapshot survive a restart") {
  std::size_t hits = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    // With a slow disk and concurrent clients, the log extends past the snapshot index when it is taken.
    testkit::test_cluster cluster({.replicas = 3,
                                   .seed = seed,
                                   .router = {.snapshot_after_bytes = 3},
                                   .storage_latency = 1ms,
                                   .durable = true,
                                   .wire = testkit::wire_format::course_json});
    CHECK(cluster.elect() != no_replica);
    for (int i = 0; i < 50; ++i) {
      cluster.submit(command{"SET", "key" + std::to_string(i), std::string(60, 'v')},
                     replica_id{static_cast<std::uint16_t>(0xC000 + i)});
      cluster.run_for(200us);
    }
    cluster.run_for(1s);
    for (auto id : cluster.ids()) {
      const auto base = cluster.core(id).log().base_index();
      const auto last = cluster.core(id).log().last_index();
      hits += base > log_index{} && last > base ? 1 : 0;
      cluster.crash(id);
      cluster.start(id);
      CHECK(cluster.core(id).log().base_index() == base);
      CHECK(cluster.core(id).log().last_index() == last);
    }
    CHECK(cluster.elect() != no_replica);
    const auto violations = cluster.verify();
    CHECK_MESSAGE(violations.empty(), violations.front());
  }
  CHECK(hits >= 10);
}

TEST_CASE("pitfall 18: entries discarded by an installed snapshot do not reappear after a restart") {
  std::size_t hits = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    testkit::test_cluster cluster({.replicas = 3,
                                   .seed = seed,
                                   .router = {.snapshot_after_bytes = 2'000},
                                   .durable = true,
                                   .wire = testkit::wire_format::course_json});
    const auto old_leader = cluster.elect();
    CHECK(cluster.put("first", "value"));
    cluster.isolate({old_leader});
    // These entries are never replicated. They make the old leader's log longer than the others will get.
    for (int i = 0; i < 200; ++i)
      cluster.submit(command{"SET", "lost", "x"}, replica_id{static_cast<std::uint16_t>(0xC100 + i)},
                     old_leader, {.retry_after = 0ms});
    cluster.run_for(10ms);
    const auto stale_last_index = cluster.core(old_leader).log().last_index();
    REQUIRE(stale_last_index > log_index{150});
    cluster.run_for(5s);
    for (int i = 0; i < 30; ++i)
      CHECK(cluster.put("key" + std::to_string(i), std::string(100, 'v')));
    cluster.heal();
    cluster.run_until([&] { return cluster.core(old_leader).log().base_index() > log_index{}; },
                      cluster.now() + 3s);
    cluster.run_for(100us); // until the snapshot is stored
    const auto base = cluster.core(old_leader).log().base_index();
    const auto last = cluster.core(old_leader).log().last_index();
    hits += base > log_index{} && last < stale_last_index ? 1 : 0;
    cluster.crash(old_leader);
    cluster.start(old_leader);
    CHECK(cluster.core(old_leader).log().last_index() == last);
    cluster.run_for(3s);
    const auto violations = cluster.verify();
    CHECK_MESSAGE(violations.empty(), violations.front());
  }
  CHECK(hits == 10);
}

TEST_CASE("a full restart repeats only the most recent replies") {
  for (const std::size_t replicas : {1U, 3U}) {
    CAPTURE(replicas);
    virtual_fixture fixture(replicas, 1, true);
    auto leader = fixture.elect();
    for (int i = 0; i < 50; ++i)
      REQUIRE(fixture.put_ok(leader, "key" + std::to_string(i), "value"));
    REQUIRE(fixture.replies.size() == 50);
    for (auto id : fixture.cluster.ids())
      fixture.cluster.crash(id);
    fixture.cluster.start_all();
    fixture.cluster.run_until(fixture.cluster.now() + 1ms);
    for (auto id : fixture.cluster.ids()) // the commit index is restored before any election
      CHECK(fixture.cluster.core(id).commit_index() > log_index{45});
    CHECK(fixture.value(fixture.elect(), "key0") == "value");
    CHECK(fixture.replies.size() <= 50 + 1 + 2); // the GET, and entries committed after the last disk write
    CHECK(fixture.cluster.violations().empty());
  }
}

} // namespace troupe::test::power_loss_test
