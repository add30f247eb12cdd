#include "test/testkit/cluster/virtual_fixture.hpp"
#include "testkit/cluster/node/node_cluster.hpp"
#include "testkit/cluster/replica/course_cluster.hpp"

#include <doctest/doctest.h>

namespace troupe::test::virtual_cluster_test {

namespace {

replica_id other_than(replica_id leader) { return leader == replica_id{0} ? replica_id{1} : replica_id{0}; }

} // namespace

TEST_CASE("virtual cluster: one leader is elected and all follow it") {
  for (std::size_t replicas : {1u, 3u, 5u, 21u}) {
    virtual_fixture fixture(replicas, replicas);
    const auto leader = fixture.elect();
    REQUIRE(leader != no_replica);
    fixture.cluster.run_until(fixture.cluster.now() + 1s);
    for (auto id : fixture.cluster.ids())
      CHECK(fixture.cluster.core(id).known_leader() == leader);
    CHECK(fixture.cluster.violations().empty());
  }
}

TEST_CASE("virtual cluster: a write eventually reaches every replica") {
  virtual_fixture fixture(5);
  const auto leader = fixture.elect();
  CHECK(fixture.put_ok(leader, "key", "value"));
  CHECK(fixture.value(leader, "key") == "value");
  fixture.cluster.run_until(fixture.cluster.now() + 1s);
  for (auto id : fixture.cluster.ids())
    CHECK(fixture.local_value(id, "key") == "value");
  fixture.cluster.internals().compare_replicas();
  CHECK(fixture.cluster.violations().empty());
}

TEST_CASE("virtual cluster: run_until advances time exactly to the deadline") {
  virtual_fixture fixture(3);
  CHECK(fixture.cluster.now() == instant{1s});
  fixture.cluster.run_until(instant{1h});
  CHECK(fixture.cluster.now() == instant{1h});
  CHECK(fixture.cluster.leader().has_value());
}

TEST_CASE("virtual cluster: acknowledged writes survive a leader crash") {
  virtual_fixture fixture(5);
  const auto first = fixture.elect();
  CHECK(fixture.put_ok(first, "key", "value"));
  fixture.cluster.crash(first);
  CHECK_FALSE(fixture.cluster.running(first));
  const auto second = fixture.elect();
  REQUIRE(second != no_replica);
  CHECK(second != first);
  CHECK(fixture.value(second, "key") == "value");
  CHECK(fixture.cluster.violations().empty());
}

TEST_CASE("virtual cluster: only the majority side of a partition serves requests") {
  virtual_fixture fixture(5);
  const auto old_leader = fixture.elect();
  CHECK(fixture.put_ok(old_leader, "key", "old"));
  fixture.isolate({old_leader});
  const auto lost = fixture.put(old_leader, "key", "lost");
  fixture.cluster.run_until(fixture.cluster.now() + 4s);
  CHECK(fixture.replies.count(lost) == 0);
  const auto current = fixture.elect();
  REQUIRE(current != old_leader);
  CHECK(fixture.put_ok(current, "key", "new"));
  CHECK(fixture.value(old_leader, "key") != "old");
  fixture.heal();
  fixture.cluster.run_until(fixture.cluster.now() + 4s);
  CHECK(fixture.local_value(old_leader, "key") == "new");
  fixture.cluster.internals().compare_replicas();
  CHECK(fixture.cluster.violations().empty());
}

TEST_CASE("virtual cluster: a paused leader is replaced and serves no stale read after resuming") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    virtual_fixture fixture(3, seed);
    const auto old_leader = fixture.elect();
    CHECK(fixture.put_ok(old_leader, "key", "old"));
    fixture.cluster.pause(old_leader);
    CHECK(fixture.cluster.paused(old_leader));
    const auto mid = fixture.get(old_leader, "key");
    // The paused replica is still in the leader role, so wait for a leader with a higher term.
    REQUIRE(fixture.cluster.run_until([&] { return fixture.cluster.leader() != old_leader; },
                                      fixture.cluster.now() + 5s));
    CHECK(fixture.put_ok(fixture.elect(), "key", "new"));
    CHECK(fixture.replies.count(mid) == 0);
    fixture.cluster.resume(old_leader);
    REQUIRE(fixture.await_reply(mid));
    const auto& reply = fixture.replies.find(mid)->second;
    CHECK((reply.kind != json::message_kind::ok || reply.value == "new"));
    fixture.cluster.run_until(fixture.cluster.now() + 2s);
    CHECK(fixture.local_value(old_leader, "key") == "new");
    CHECK(fixture.cluster.violations().empty());
  }
}

TEST_CASE("virtual cluster: a restarted replica recovers its state and catches up") {
  virtual_fixture fixture(3);
  const auto leader = fixture.elect();
  const auto other = other_than(leader);
  CHECK(fixture.put_ok(leader, "first", "1"));
  fixture.cluster.crash(other);
  CHECK(fixture.put_ok(leader, "second", "2"));
  const auto term = fixture.cluster.core(leader).term();
  fixture.cluster.start(other);
  CHECK(fixture.cluster.core(other).term() == term);
  fixture.cluster.run_until(fixture.cluster.now() + 2s);
  CHECK(fixture.local_value(other, "second") == "2");
  CHECK(fixture.cluster.violations().empty());
}

TEST_CASE("virtual cluster: acknowledged writes survive a crash of all replicas") {
  virtual_fixture fixture(3);
  CHECK(fixture.put_ok(fixture.elect(), "key", "value"));
  for (auto id : fixture.cluster.ids())
    fixture.cluster.crash(id);
  CHECK_FALSE(fixture.cluster.leader().has_value());
  fixture.cluster.start_all();
  CHECK(fixture.value(fixture.elect(), "key") == "value");
  CHECK(fixture.cluster.violations().empty());
}

TEST_CASE("virtual cluster: a violation is reported without aborting the process") {
  virtual_fixture fixture(3);
  const auto leader = fixture.elect();
  const auto victim = other_than(leader);
  fixture.isolate({victim});
  CHECK(fixture.put_ok(leader, "key", "value"));
  // Forge the third replica's votes for a candidate that lacks the committed entry.
  const auto forged_voter = replica_id{static_cast<std::uint16_t>(3 - leader.value - victim.value)};
  json::codec forger({to_string(forged_voter), {to_string(leader), to_string(victim)}}, {});
  const auto forge = [&](const peer_message& message) {
    std::string bytes;
    forger.encode(message, victim, no_replica, bytes);
    fixture.cluster.deliver(victim, bytes, fixture.cluster.now());
  };
  const auto has_role = [&](raft::role_kind role) {
    return [&fixture, victim, role] { return fixture.cluster.core(victim).role() == role; };
  };
  REQUIRE(fixture.cluster.run_until(has_role(raft::role_kind::pre_candidate), fixture.cluster.now() + 5s));
  const auto term = fixture.cluster.core(victim).term();
  forge(pre_vote_reply{term, term + 1, true});
  REQUIRE(fixture.cluster.run_until(has_role(raft::role_kind::candidate), fixture.cluster.now() + 1s));
  forge(vote_reply{term + 1, true, {}});
  REQUIRE(fixture.cluster.run_until(has_role(raft::role_kind::leader), fixture.cluster.now() + 1s));
  REQUIRE(fixture.cluster.violations().size() >= 1);
  CHECK(fixture.cluster.violations().front().find("leader completeness") == 0);
}

TEST_CASE("virtual cluster: the same seed produces an identical history") {
  const auto history = [](std::uint64_t seed) {
    virtual_fixture fixture(5, seed);
    const auto leader = fixture.elect();
    fixture.put_ok(leader, "key", "value");
    fixture.cluster.crash(leader);
    fixture.put_ok(fixture.elect(), "key", "other");
    fixture.cluster.start(leader);
    fixture.cluster.run_until(fixture.cluster.now() + 5s);
    return fixture.sent;
  };
  CHECK(history(1) == history(1));
  CHECK(history(1) != history(2));
}

TEST_CASE("virtual cluster: a message to a crashed replica is lost") {
  virtual_fixture fixture(3);
  const auto leader = fixture.elect();
  fixture.cluster.crash(leader);
  const auto mid = fixture.get(leader, "key");
  fixture.cluster.run_until(fixture.cluster.now() + 1s);
  fixture.cluster.start(leader);
  fixture.cluster.run_until(fixture.cluster.now() + 3s);
  CHECK(fixture.replies.count(mid) == 0);
}

TEST_CASE("virtual cluster: storage latency delays both durability and the reply") {
  virtual_fixture fixture(1);
  const auto replica = fixture.elect();
  CHECK(fixture.put_ok(replica, "key", "old"));
  fixture.cluster.set_storage_latency(replica, 100ms);
  const auto late = fixture.put(replica, "key", "new");
  CHECK_FALSE(fixture.await_reply(late, 90ms));
  fixture.cluster.crash(replica);
  fixture.cluster.start(replica);
  CHECK(fixture.value(fixture.elect(), "key") == "old");
  CHECK(fixture.put_ok(replica, "key", "newer"));
  CHECK(fixture.value(replica, "key") == "newer");
  CHECK(fixture.cluster.violations().empty());
}

TEST_CASE("virtual cluster: acknowledged writes survive a crash between any two actor steps") {
  std::size_t acknowledged = 0;
  for (std::size_t steps = 1; steps <= 12; ++steps) {
    virtual_fixture fixture(1);
    const auto replica = fixture.elect();
    fixture.cluster.internals().at(replica).after_steps(steps, [&] { fixture.cluster.crash(replica); });
    const bool ok = fixture.put_ok(replica, "key", "value");
    fixture.cluster.crash(replica);
    fixture.cluster.start(replica);
    const auto value = fixture.value(fixture.elect(), "key");
    CHECK((value == "value" || (value.empty() && !ok)));
    acknowledged += ok ? 1 : 0;
    CHECK(fixture.cluster.violations().empty());
  }
  CHECK(acknowledged > 0);
  CHECK(acknowledged < 12);
}

TEST_CASE("virtual cluster: a replica stops on a disk error and restarts after the repair") {
  virtual_fixture fixture(3, 1, true);
  const auto leader = fixture.elect();
  REQUIRE(fixture.put_ok(leader, "key", "value"));
  fixture.cluster.fail_write(leader, 2);
  fixture.put(leader, "key", "in flight"); // may reach a follower before the leader's disk fails
  fixture.cluster.run_until([&] { return !fixture.cluster.running(leader); }, fixture.cluster.now() + 5s);
  CHECK_FALSE(fixture.cluster.running(leader));
  fixture.cluster.fail_reads(leader);
  fixture.cluster.start(leader);
  CHECK_FALSE(fixture.cluster.running(leader));
  fixture.cluster.clear_disk_faults(leader);
  fixture.cluster.start(leader);
  CHECK(fixture.cluster.running(leader));
  CHECK(fixture.put_ok(fixture.elect(), "key", "newer"));
  CHECK(fixture.cluster.violations().empty());
}

TEST_CASE("virtual cluster: a power loss during log recovery loses no data") {
  for (std::size_t operations = 1; operations <= 12; ++operations) {
    CAPTURE(operations);
    virtual_fixture fixture(1, operations, true);
    REQUIRE(fixture.put_ok(fixture.elect(), "key", "value"));
    fixture.cluster.crash(fixture.cluster.ids().front());
    fixture.cluster.crash_in_write(fixture.cluster.ids().front(), operations);
    fixture.cluster.start_all();
    fixture.cluster.crash(fixture.cluster.ids().front());
    fixture.cluster.start_all();
    CHECK(fixture.value(fixture.elect(), "key") == "value");
    CHECK(fixture.cluster.violations().empty());
  }
}

TEST_CASE("virtual cluster: a deferred crash does not affect the next incarnation") {
  virtual_fixture fixture(1, 1, true);
  const auto replica = fixture.elect();
  fixture.cluster.crash_in_write(replica, 1);
  fixture.put(replica, "key", "value");
  // Stop after the power loss, but before the deferred crash runs.
  fixture.cluster.run_until(
      [&] { return fixture.cluster.internals().loop().next_event_time() == fixture.cluster.now(); },
      fixture.cluster.now() + 1s);
  fixture.cluster.crash(replica);
  fixture.cluster.start(replica);
  fixture.cluster.run_until(fixture.cluster.now() + 1s);
  CHECK(fixture.cluster.running(replica));
  CHECK(fixture.cluster.violations().empty());
}

TEST_CASE("virtual cluster: a flipped bit is either detected or harmless") {
  std::size_t detected = 0;
  for (std::uint64_t number = 1; number <= 40; ++number) {
    CAPTURE(number);
    virtual_fixture fixture(1, number, true);
    const auto replica = fixture.elect();
    for (int i = 0; i < 40; ++i)
      REQUIRE(fixture.put_ok(replica, "key", std::string(200, static_cast<char>('a' + i % 26))));
    fixture.cluster.crash(replica);
    const auto incarnation = fixture.cluster.internals().at(replica).incarnation();
    fixture.cluster.flip_bit(replica, number * 7919);
    fixture.cluster.start(replica);
    detected += fixture.cluster.internals().at(replica).incarnation() - incarnation > 1 ? 1 : 0;
    CHECK(fixture.value(fixture.elect(), "key") == std::string(200, static_cast<char>('a' + 39 % 26)));
    CHECK(fixture.cluster.violations().empty());
  }
  CHECK(detected > 20);
}

TEST_CASE("virtual cluster: the leader warns once of each follower that has lost its log, by name") {
  testkit::course_cluster cluster({{.replicas = 5}});
  std::vector<std::string> warnings;
  cluster.internals().on_log([&](replica_id, actors::log_level level, const std::string& text) {
    if (level == actors::log_level::warning && text.find("leave it stopped") != std::string::npos)
      warnings.push_back(text.substr(0, text.find(" has lost")));
  });
  const auto leader = cluster.elect();
  cluster.put("k", "v");
  std::vector<std::string> expected;
  for (const auto id : cluster.ids()) {
    if (id == leader || expected.size() == 2)
      continue;
    cluster.run_for(std::chrono::seconds(5));
    cluster.crash(id);
    cluster.start(id);
    cluster.run_for(std::chrono::seconds(5));
    CHECK(warnings == expected); // a restart with the log is no loss
    cluster.crash(id);
    cluster.wipe(id);
    cluster.start(id);
    cluster.run_for(std::chrono::seconds(10));
    expected.push_back("follower " + to_string(id));
    CHECK(warnings == expected);
    cluster.crash(id); // as the warning advises
    CHECK(cluster.get("k") == "v");
  }
}

TEST_CASE("virtual cluster: zero_log_tail advises the one call that makes it possible") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    testkit::node_cluster cluster({{.seed = seed, .durable = true}});
    const auto leader = cluster.elect();
    cluster.put("k", "v");
    CHECK_THROWS_WITH(cluster.zero_log_tail(leader), doctest::Contains("is running; call shut_down first"));
    cluster.shut_down(leader);
    CHECK_NOTHROW(cluster.zero_log_tail(leader));
    cluster.start(leader);
    CHECK(cluster.verify().empty());
  }
}

} // namespace troupe::test::virtual_cluster_test
