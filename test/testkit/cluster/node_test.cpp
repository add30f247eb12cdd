// The in-process cluster runs the code of troupe::node.

#include "test/support/chaos.hpp"
#include "testkit/cluster/chaos/node_chaos.hpp"
#include "testkit/cluster/doctest_fixture.hpp"
#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::test::simulated_node_test {

using namespace std::chrono_literals;
using testkit::first_client;

namespace {

struct nodes : testkit::cluster_fixture<3> {
  using cluster_fixture::cluster_fixture;
  replica_id follower(int nth = 1) { return {static_cast<std::uint16_t>((elect().value + nth) % 3)}; }
  const testkit::tracked_request& append_at(replica_id id, const std::string& text) {
    return request(submit({"APPEND", "k", text}, first_client, id));
  }
};

} // namespace

TEST_CASE_FIXTURE(nodes, "nodes: they have founded their cluster at once, and say who leads") {
  CHECK(now() == instant{1s});
  CHECK(status({0}).phase == node_phase::waiting);
  const auto first = elect();
  for (const auto id : ids()) {
    CHECK(status(id).phase == node_phase::ready);
    CHECK(status(id).leader == to_string(first));
  }
}

TEST_CASE_FIXTURE(nodes, "nodes: a follower's writes outlive the leader, in order and within 50 ms") {
  const auto origin = follower();
  std::string expected;
  for (int i = 0; i < 100; ++i) {
    append_at(origin, std::to_string(i));
    expected += std::to_string(i);
    run_for(10us);
    if (i == 50)
      crash_leader();
  }
  run_for(50ms);
  for (const auto& write : requests())
    CHECK(write.outcome == outcome::ok);
  CHECK(get("k") == expected);
}

TEST_CASE_FIXTURE(nodes, "nodes: a write is unknown if its node crashes, and put does not repeat it") {
  const auto origin = follower();
  const auto& write = append_at(origin, "x");
  crash(origin);
  CHECK(write.outcome == outcome::unknown);
  CHECK_THROWS_WITH(append_at(origin, "x"), doctest::Contains("is down"));
  const auto before = requests().size();
  schedule_at(now() + 1us, [this] { crash(requests().back().last_target); });
  CHECK_FALSE(put("k", "v"));
  CHECK(requests().size() == before + 1);
}

TEST_CASE_FIXTURE(nodes, "nodes: a delayed write of an earlier start cannot follow those of the next") {
  const auto origin = follower();
  const auto first = elect();
  pause(first); // the write waits in its socket
  append_at(origin, "old");
  run_for(1ms);
  crash(origin);
  start(origin);
  const auto& write = append_at(origin, "new");
  run_for(5s);
  REQUIRE(write.outcome == outcome::ok);
  resume(first);
  run_for(5s);
  CHECK(get("k") == "new");
}

TEST_CASE_FIXTURE(nodes, "nodes: a write that has timed out is executed before the next one") {
  const auto origin = follower();
  isolate({origin});
  const auto& sent = append_at(origin, "sent");
  run_for(5s);
  const auto& unsent = append_at(origin, "unsent");
  run_for(11s);
  CHECK(sent.outcome == outcome::unknown);
  CHECK(unsent.outcome == outcome::no_effect);
  CHECK(status(origin).problem.starts_with("this node knows no leader; it cannot reach"));
  heal();
  append_at(origin, ".");
  run_for(5s);
  CHECK(get("k") == "sent.");
}

TEST_CASE_FIXTURE(nodes, "nodes: a reply that a reset has lost is fetched again at once") {
  const auto origin = follower();
  network().cut_one_way(elect(), origin);
  const auto& write = append_at(origin, "x");
  run_for(10ms);
  heal();
  reset_connections(origin);
  run_for(10ms);
  CHECK(write.outcome == outcome::ok);
  CHECK(get("k") == "x");
}

TEST_CASE_FIXTURE(nodes, "nodes: a connection that has gone silent is replaced") {
  const auto origin = follower();
  testkit::nodes_of(*this).silence_connections(origin, false);
  const auto& write = append_at(origin, "x");
  run_for(2s);
  CHECK_FALSE(write.outcome.has_value());
  run_for(6s);
  CHECK(write.outcome == outcome::ok);
}

TEST_CASE("nodes: two commands of 10 MB at 100 Mbit/s cause no election") {
  nodes cluster({.network = {.bandwidth = 12'500'000}});
  const auto origin = cluster.follower();
  const auto first_term = cluster.term(origin);
  cluster.append_at(origin, std::string(10'000'000, 'x'));
  const auto& second = cluster.append_at(origin, std::string(10'000'000, 'y'));
  cluster.run_for(9s);
  CHECK(second.outcome == outcome::ok);
  CHECK(cluster.term(origin) == first_term);
}

TEST_CASE("nodes: writes that the leader refuses as busy complete in order") {
  nodes cluster({.raft = {.max_uncommitted_entries = 4}, .storage_latency = 5ms});
  cluster.elect();
  for (int i = 0; i < 300; ++i, cluster.run_for(100us))
    cluster.append_at({static_cast<std::uint16_t>(i % 3)}, "x");
  cluster.run_for(5s);
  for (const auto& write : cluster.requests())
    CHECK(write.outcome == outcome::ok);
}

TEST_CASE_FIXTURE(nodes,
                  "nodes: a leader whose state machine hangs is replaced, and its own write waits for it") {
  const auto first = elect();
  internals().at(first).stall(testkit::node_thread::router);
  run_for(10s);
  CHECK(leader() == first);
  const auto& write = append_at(first, "x");
  run_for(6s);
  CHECK(leader() != first);
  CHECK_FALSE(write.outcome.has_value());
  CHECK(status(first).problem.starts_with("a call of the state machine has not returned within 10 s"));
  resume(first);
  run_for(1ms);
  CHECK(write.outcome == outcome::ok);
}

TEST_CASE_FIXTURE(nodes, "nodes: a follower with a full disk says so, and refuses further writes") {
  const auto origin = follower();
  shrink_disk(origin, 0);
  const auto& write = append_at(origin, std::string(10'000, 'x'));
  run_for(2s);
  CHECK(write.outcome == outcome::ok);
  CHECK(status(origin).problem.starts_with("the disk is full"));
  const auto& refused = append_at(origin, "y");
  run_for(2s);
  CHECK(refused.outcome == outcome::no_effect);
  grow_disk(origin);
  run_for(11s);
  CHECK(status(origin).problem == "");
}

TEST_CASE("nodes: a follower whose snapshot does not fit says so, and catches up once the state has shrunk") {
  nodes cluster({.router = {.snapshot_after_bytes = 5'000}});
  const auto first = cluster.elect(), small = cluster.follower();
  random_source rng(1, 0);
  const auto put_noise = [&](int key) {
    std::string noise(500, ' ');
    for (auto& byte : noise)
      byte = static_cast<char>(rng.below(256));
    cluster.submit({"SET", std::to_string(key), noise}, first_client, first);
    cluster.run_for(500ms);
  };
  cluster.shrink_disk(small, 15);
  int keys = 0;
  for (; keys < 300 && cluster.status(small).problem.empty(); ++keys)
    put_noise(keys);
  CHECK(cluster.status(small).problem ==
        "the last snapshot did not fit on the disk, so the log keeps growing");
  for (; keys < 300; ++keys)
    put_noise(keys);
  CHECK(cluster.status(small).problem.starts_with("the disk is full"));
  for (int key = 0; key < 300; ++key)
    cluster.submit({"DEL", std::to_string(key)}, first_client, first);
  for (int i = 0; i < 400; ++i)
    put_noise(0);
  CHECK(cluster.has_converged());
  CHECK(cluster.status(small).problem == "");
}

TEST_CASE("nodes: a snapshot that did not fit is tried again without further writes") {
  testkit::cluster_fixture<1> cluster({.router = {.snapshot_after_bytes = 1'000}});
  cluster.elect();
  cluster.shrink_disk({0}, 0);
  cluster.put("k", std::string(1'000, 'x'));
  cluster.run_for(2s);
  CHECK(cluster.status({0}).problem.find("the last snapshot did not fit") != std::string::npos);
  cluster.grow_disk({0});
  cluster.run_for(10s);
  CHECK(cluster.status({0}).problem == "");
}

TEST_CASE_FIXTURE(nodes, "nodes: a leader that gives up a backlog stops sending it") {
  const auto first = elect(), other = follower();
  for (const auto id : {follower(1), follower(2)})
    network().set_quality(first, id, testkit::link_quality{.bandwidth = 500'000});
  append_at(first, std::string(15'000'000, 'x'));
  REQUIRE(run_until([&] { return leader() != first; }, now() + 60s));
  const auto& write = append_at(other, "x");
  run_for(4s);
  CHECK(write.outcome == outcome::ok);
}

TEST_CASE("nodes: a power loss at any step of the founding ends in one cluster") {
  std::size_t crashes = 0;
  for (std::size_t operations = 1; operations <= 45; ++operations) {
    CAPTURE(operations);
    nodes cluster({.seed = operations});
    for (const auto id : cluster.ids()) { // nothing has been committed yet
      cluster.crash(id);
      cluster.wipe(id);
    }
    const replica_id victim{static_cast<std::uint16_t>(operations % 3)};
    cluster.crash_in_write(victim, operations);
    cluster.start_all();
    cluster.run_for(2'300ms);
    crashes += cluster.status(victim).phase == node_phase::stopped ? 1 : 0;
    cluster.clear_disk_faults(victim);
    cluster.start_all();
    CHECK(cluster.put("k", "v"));
    CHECK(cluster.run_until([&] { return cluster.has_converged(); }, cluster.now() + 5s));
    CHECK(cluster.members(victim).voters == cluster.ids()); // it has kept its disk, and so is a founder
  }
  CHECK(crashes >= 20);
}

TEST_CASE("nodes: the power may fail while a node recovers from a failed sync") {
  for (std::size_t round = 0; round < 48; ++round) {
    CAPTURE(round);
    nodes cluster({.seed = round});
    REQUIRE(cluster.put("k", "v"));
    const auto victim = cluster.elect();
    cluster.fail_write(victim, 2); // the sync after the next write
    cluster.submit({"SET", "k", "w"}, first_client, victim);
    cluster.run_for(100ms);
    REQUIRE(cluster.status(victim).phase == node_phase::stopped);
    cluster.crash_in_write(victim, 1 + round % 4);
    cluster.start(victim);
    cluster.run_for(100ms);
    cluster.start(victim);
    CHECK(cluster.put("k", "x"));
  }
}

TEST_CASE_FIXTURE(nodes, "nodes: what presumes datagrams or remote clients names course_json") {
  const doctest::Contains course("course_json");
  const auto first = elect();
  CHECK_THROWS_WITH(submit({"GET", "k"}, first_client, first, {.retry_after = 0s}), course);
  CHECK_THROWS_WITH(resend(submit({"GET", "k"}), first), course);
  run_for(1s);
  CHECK_THROWS_WITH(deliver(first, "bytes", now()), course);
  CHECK_THROWS_WITH(network().hold(true), course);
  CHECK_THROWS_WITH(network().cut(first, first_client), course);
  CHECK_THROWS_WITH(network().set_client_quality({.loss = 0.1}), course);
  CHECK_THROWS_WITH(reconfigure(first, members(first)), course);
  CHECK_THROWS_WITH(test_cluster({.raft = {.lease = 100ms}}), course);
  CHECK_THROWS_WITH(test_cluster({.raft = {.commit_notice_delay = 1ms}}), course);
  CHECK_THROWS_WITH(test_cluster({.router = {.reply_overflow_bytes = 1}}), course);
  CHECK_THROWS_WITH(test_cluster({.client_network = {.loss = 0.1}}), course);
  CHECK_THROWS_WITH(test_cluster({.members = members(first)}), course);
}

TEST_CASE("nodes: the timeouts of Raft can be changed") {
  nodes cluster(
      {.raft = {.election_timeout_min = 100ms, .election_timeout_max = 200ms, .heartbeat_interval = 20ms}});
  const auto first = cluster.elect();
  cluster.pause(first);
  cluster.run_for(500ms);
  CHECK(cluster.leader() != first);
  cluster.resume(first);
}

TEST_CASE("nodes: random faults violate no invariant, and a seed repeats its run") {
  check_generated_schedules([](std::uint64_t seed) { return testkit::chaos::generate_node_schedule(seed); });
  for (std::uint64_t seed = 1; seed <= chaos_seeds(); ++seed) {
    INFO("replay with troupe-sim chaos --node --runs 1 --seed ", seed);
    const auto plan = testkit::chaos::generate_node_schedule(seed);
    const auto result = testkit::chaos::run_schedule(plan);
    CHECK(result.violations == std::vector<std::string>());
    if (seed <= 5)
      CHECK(testkit::chaos::run_schedule(plan).hash == result.hash);
  }
}

} // namespace troupe::test::simulated_node_test
