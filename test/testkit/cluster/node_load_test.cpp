// A cluster of nodes serves or refuses any load, and its snapshots, backups and reads go on meanwhile.

#include "testkit/cluster/clients/client_cluster.hpp"
#include "testkit/cluster/doctest_fixture.hpp"

namespace troupe::test::node_load_test {

using namespace std::chrono_literals;
using testkit::first_client;

namespace {

struct busy_nodes : testkit::cluster_fixture<3> {
  explicit busy_nodes(testkit::cluster_options options = {}) : cluster_fixture(std::move(options)) {
    elect();
    run_for(1s);
  }
  ~busy_nodes() override {
    slow_down_all({});
    run_for(20s);
  }
  busy_nodes(const busy_nodes&) = delete;
  busy_nodes& operator=(const busy_nodes&) = delete;

  replica_id follower(std::size_t nth = 0) {
    auto others = ids();
    std::erase(others, elect());
    return others.at(nth);
  }
  void slow_down_all(testkit::call_times times) {
    for (const auto id : ids())
      set_call_times(id, times);
  }
  const testkit::tracked_request& write_at(replica_id id, std::size_t bytes = 1) {
    std::string noise(bytes, ' ');
    for (auto& byte : noise)
      byte = static_cast<char>(rng.below(256));
    return request(submit({"SET", std::to_string(requests().size() % 50), noise}, first_client, id));
  }
  /// Returns how long the request has taken, or an hour if it has failed.
  duration await(const testkit::tracked_request& sent) {
    run_until([&] { return sent.outcome.has_value(); }, now() + 1h);
    return sent.replied_at ? *sent.replied_at - sent.sent_at : 1h;
  }
  /// Schedules writes at a fixed rate.
  void offer(replica_id id, duration interval, duration length, std::size_t bytes = 1) {
    for (duration delay{0}; delay < length; delay += interval)
      schedule_at(now() + delay, [this, id, bytes] { write_at(id, bytes); });
  }
  std::size_t count(outcome result) const {
    return static_cast<std::size_t>(
        std::ranges::count(requests(), std::optional(result), &testkit::tracked_request::outcome));
  }
  /// The index that a stale read sees.
  std::uint64_t stale_index(replica_id id) {
    log_index seen;
    CHECK(with_state(
              id, [&](const state_machine&, log_index index) { seen = index; }, freshness::stale)
              .outcome == outcome::ok);
    return seen.value;
  }

  random_source rng{1, 0};
};

} // namespace

TEST_CASE_FIXTURE(busy_nodes, "load: an overloaded cluster works at its capacity, and refuses the rest") {
  constexpr duration cost = 100ms, length = 60s;
  auto loaded = follower(0);
  const auto other = follower(1);
  auto factor = 2;
  slow_down_all({.apply = cost});
  SUBCASE("twice its capacity, at the leader") { loaded = elect(); }
  SUBCASE("ten times its capacity") { factor = 10; }
  SUBCASE("at a node that is twice as fast as the others") { set_call_times(loaded, {.apply = cost / 2}); }
  offer(loaded, cost / factor, length);
  const auto end = now() + length;
  for (; now() < end - 5s; run_for(3s))
    CHECK(await(write_at(other)) <= 2s);
  run_until(end);
  CHECK(count(outcome::ok) >= 0.8 * (length / cost));
  run_for(3s);
  CHECK(await(write_at(loaded)) < 2 * cost);
  CHECK(100 * count(outcome::unknown) <= requests().size());
}

TEST_CASE_FIXTURE(busy_nodes, "load: a burst that can be worked off within the timeout is not refused") {
  auto bytes = 1U;
  SUBCASE("slow state machines") { slow_down_all({.apply = 20ms}); }
  SUBCASE("slow disks") {
    bytes = 5'000;
    for (const auto id : ids())
      set_storage_latency(id, 1s);
  }
  for (int i = 0; i < 450; ++i)
    write_at(follower(), bytes);
  run_for(10s);
  CHECK(count(outcome::ok) == requests().size());
}

TEST_CASE_FIXTURE(busy_nodes, "load: a leader whose links cannot carry its own burst gives way in time") {
  const auto loaded = elect();
  const auto other = follower();
  for (const auto id : {follower(0), follower(1)})
    network().set_quality(loaded, id, testkit::link_quality{.bandwidth = 60'000});
  for (int i = 0; i < 300; ++i)
    write_at(loaded, 10'000);
  duration longest{0};
  for (const auto end = now() + 8s; now() < end;)
    longest = std::max(longest, await(write_at(other)));
  CHECK(longest <= 4s);
}

TEST_CASE_FIXTURE(busy_nodes, "load: a load that fills the links of all members does not move the leader") {
  const auto first = elect();
  for (const auto from : ids())
    for (const auto to : ids())
      network().set_quality(from, to, testkit::link_quality{.bandwidth = 300'000});
  offer(first, 10ms, 20s, 10'000);
  for (int i = 0; i < 200; ++i) {
    run_for(100ms);
    REQUIRE(leader() == first);
  }
}

TEST_CASE_FIXTURE(busy_nodes, "load: slow writes that follow cheap ones at once are not all admitted") {
  const auto loaded = follower(0);
  for (int i = 0; i < 200; ++i)
    await(write_at(loaded));
  slow_down_all({.apply = 20ms});
  for (int i = 0; i < 2'000; ++i)
    write_at(loaded);
  run_for(3s);
  CHECK(await(write_at(follower(1))) <= 2s);
  run_for(10s);
  CHECK(count(outcome::unknown) == 0);
}

TEST_CASE_FIXTURE(busy_nodes, "load: an overload leaves time for a failover, and for administration") {
  const auto loaded = follower();
  slow_down_all({.apply = 50ms});
  offer(loaded, 25ms, 30s);
  duration failover_after{0};
  SUBCASE("while the queue grows") { failover_after = 11s; }
  SUBCASE("when it is longest") { failover_after = 16s; }
  SUBCASE("when it is kept short") { failover_after = 22s; }
  run_for(failover_after);
  const auto paused_leader = elect();
  pause(paused_leader);
  run_for(4s);
  resume(paused_leader);
  CHECK(compare_states(loaded).problem == "");
  run_for(30s);
  CHECK(count(outcome::unknown) == 0);
}

TEST_CASE_FIXTURE(busy_nodes, "load: a leader whose state machine is slow delays no other node") {
  set_call_times(elect(), {.apply = 2s});
  const auto healthy = follower();
  for (int i = 0; i < 20; ++i, run_for(200ms))
    CHECK(await(write_at(healthy)) < 100ms);
}

TEST_CASE("load: disks of the documented size survive it, and a follower that has hung catches up") {
  busy_nodes cluster({.router = {.snapshot_after_bytes = 5'000, .snapshot_chunk_bytes = 1'000}});
  const auto first = cluster.elect(), hung = cluster.follower();
  for (const auto id : cluster.ids()) // the state has 25 KB, and a segment 4 KB
    cluster.shrink_disk(id, 24);
  cluster.slow_down_all({.apply = 20ms, .save_part = 2ms});
  SUBCASE("all work") {}
  SUBCASE("one hangs") { cluster.internals().at(hung).stall(testkit::node_thread::router); }
  cluster.offer(first, 10ms, 20s, 500);
  cluster.run_for(20s);
  CHECK(cluster.count(outcome::ok) > 600);
  cluster.resume(hung);
  cluster.run_for(40s);
  CHECK(cluster.has_converged());
  for (const auto id : cluster.ids()) {
    CHECK(cluster.status(id).problem == "");
    CHECK(cluster.await(cluster.write_at(id, 500)) < 1s);
  }
}

TEST_CASE("load: writes go on while the members hash their states") {
  busy_nodes cluster;
  for (int i = 0; i < 20; ++i)
    cluster.await(cluster.write_at(cluster.elect(), 50'000));
  cluster.slow_down_all({.save_part = 100ms});
  const auto began_at = cluster.now();
  const auto first = cluster.requests().size();
  cluster.offer(cluster.follower(), 50ms, 1s);
  CHECK(cluster.compare_states(cluster.elect()).all_agree());
  CHECK(cluster.now() - began_at > 1s);
  for (auto i = first; i < cluster.requests().size(); ++i)
    CHECK(cluster.await(cluster.requests()[i]) <= 250ms);
}

TEST_CASE("load: a snapshot that is loaded in parts is no hang, however long they take together") {
  busy_nodes cluster({.router = {.snapshot_chunk_bytes = 1'000}, .max_call_time = 1s});
  const auto loader = cluster.follower();
  for (int i = 0; i < 50; ++i)
    cluster.await(cluster.write_at(loader, 2'000));
  REQUIRE(cluster.snapshot(loader).outcome == outcome::ok);
  bool is_hung = false;
  SUBCASE("short parts") {}
  SUBCASE("a long part is one") { is_hung = true; }
  cluster.crash(loader);
  cluster.set_call_times(loader, {.load_part = is_hung ? 3s : 200ms});
  cluster.start(loader);
  const auto began_at = cluster.now();
  const auto reports_hang = [&] {
    return cluster.status(loader).problem.find("has not returned") != std::string::npos;
  };
  CHECK(cluster.run_until([&] { return reports_hang() || cluster.status(loader).phase == node_phase::ready; },
                          began_at + 1h));
  CHECK(reports_hang() == is_hung);
  CHECK((is_hung || cluster.now() - began_at > 3s));
}

TEST_CASE_FIXTURE(busy_nodes, "load: a stale read does not wait for a backlog") {
  const auto behind = follower();
  set_call_times(behind, {.apply = 50ms});
  for (int i = 0; i < 400; ++i)
    write_at(elect());
  run_for(2s);
  const auto began_at = now();
  CHECK(stale_index(behind) < 100);
  CHECK(now() - began_at <= 50ms);
}

TEST_CASE_FIXTURE(busy_nodes, "load: a node that restarts alone has the writes of a burst before a pause") {
  for (int i = 0; i < 300; ++i)
    write_at(elect());
  run_for(1s);
  const auto last = core(elect()).commit_index();
  for (const auto id : ids())
    crash(id);
  for (const auto id : ids()) {
    set_call_times(id, {.apply = 1ms});
    start(id);
    CHECK(stale_index(id) == last.value);
    crash(id);
  }
  start_all();
}

TEST_CASE("load: a write is answered if its node gets it in a snapshot") {
  busy_nodes cluster({.router = {.snapshot_after_bytes = 1'000}, .timeout = 60s});
  const auto first = cluster.elect(), origin = cluster.follower();
  cluster.network().cut_one_way(first, origin);
  const auto& write = cluster.request(cluster.submit({"APPEND", "text", "x"}, first_client, origin));
  cluster.offer(first, 50ms, 10s, 200);
  cluster.run_for(10s);
  REQUIRE(cluster.core(first).log().base_index() > cluster.core(origin).log().last_index());
  cluster.heal();
  CHECK(cluster.await(write) < 20s);
  CHECK(cluster.get("text") == "x");
}

} // namespace troupe::test::node_load_test
