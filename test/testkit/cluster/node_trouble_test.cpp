// One slow member, link, reader or clock does not stop a cluster of nodes. Equal ones do not move its leader.

#include "actors/node/supervisor/health_monitor.hpp"
#include "actors/node/supervisor/log_clock.hpp"
#include "protocol/node_entries.hpp"
#include "testkit/cluster/clients/client_cluster.hpp"
#include "testkit/cluster/doctest_fixture.hpp"

namespace troupe::test::node_trouble_test {

using namespace std::chrono_literals;
using testkit::first_client;

namespace {

struct clock_machine : small_state_machine<clock_machine> {
  bool is_read(const command& cmd) const override { return cmd[0] == "GET"; }
  std::string apply(const command&, const apply_context& context) override {
    return std::to_string(context.time.ms);
  }
  std::string read(const command&, wall_time) override {
    ++*reads;
    return "";
  }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}
  std::shared_ptr<int> reads = std::make_shared<int>();
};

struct nodes : testkit::cluster_fixture<3> {
  explicit nodes(testkit::cluster_options options = {})
      : cluster_fixture(with_clock_machine(std::move(options))) {
    run_for(1s);
  }
  static testkit::cluster_options with_clock_machine(testkit::cluster_options options) {
    options.make_state = [] { return std::make_unique<clock_machine>(); };
    return options;
  }
  /// The followers, by their ids.
  replica_id follower(std::size_t nth = 0) {
    auto others = ids();
    std::erase(others, elect());
    return others.at(nth);
  }
  const testkit::tracked_request& submit_at(replica_id id, const std::string& name, int count = 1,
                                            std::size_t bytes = 0) {
    for (; count > 0; --count)
      submit({name, std::string(bytes, 'x')}, first_client, id);
    return requests().back();
  }
  /// Returns how long the request has taken, or an hour if it has failed.
  duration await(const testkit::tracked_request& sent) {
    run_until([&] { return sent.outcome.has_value(); }, now() + 1h);
    return sent.replied_at ? *sent.replied_at - sent.sent_at : 1h;
  }
  /// The longest wait of a small client.
  duration longest_wait(replica_id id, duration length, const std::string& name = "SET") {
    duration longest{0};
    for (const auto end = now() + length; now() < end; run_for(37ms))
      longest = std::max(longest, await(submit_at(id, name)));
    return longest;
  }
  void slow_down_all(testkit::call_times times) {
    for (const auto id : ids())
      set_call_times(id, times);
  }
  int reads_at(replica_id id) { return *dynamic_cast<clock_machine&>(state(id)).reads; }
  bool says(replica_id id, std::string_view text) {
    return status(id).problem.find(text) != std::string::npos;
  }
  std::int64_t time_error_ms(replica_id id) {
    const auto& write = submit_at(id, "SET");
    await(write);
    return std::stoll(write.reply.value().value.value()) - true_wall_time().ms;
  }
  /// So that the final checks see equal states.
  ~nodes() override {
    slow_down_all({});
    run_for(1h / 60);
  }
};

} // namespace

// ---- fitness

TEST_CASE_FIXTURE(nodes, "trouble: a follower that lags, replays or hangs does not stay the leader") {
  const auto slow = follower(0), healthy = follower(1);
  auto limit = 2'000ms;
  SUBCASE("its backlog is new") {
    set_call_times(slow, {.apply = 30ms});
    await(submit_at(healthy, "SET", 1'500));
  }
  SUBCASE("its backlog is old, so it does not even win") {
    set_call_times(slow, {.apply = 30ms});
    await(submit_at(healthy, "SET", 1'500));
    run_for(2s);
    limit = 50ms;
  }
  SUBCASE("it replays") {
    await(submit_at(healthy, "SET", 1'500));
    shut_down(slow);
    set_call_times(slow, {.apply = 30ms});
    start(slow);
    run_for(500ms);
    limit = 50ms;
  }
  SUBCASE("it hangs in a read, and has applied everything") {
    set_call_times(slow, {.read = 30s});
    submit_at(slow, "GET");
    run_for(1'500ms);
    limit = 50ms;
  }
  crash_leader();
  CHECK(longest_wait(healthy, 5s) < limit);
  CHECK(leader() == healthy);
}

TEST_CASE_FIXTURE(nodes, "trouble: a leader that alone is slow or stuck hands over, and says that it lags") {
  const auto slow = elect(), healthy = follower();
  SUBCASE("slow") {
    set_call_times(slow, {.apply = 200ms});
    submit_at(healthy, "SET", 100);
  }
  SUBCASE("stuck in a read") {
    set_call_times(slow, {.read = 8s});
    submit_at(slow, "GET");
    run_for(1ms);
  }
  CHECK(longest_wait(healthy, 4s) < 2'500ms);
  CHECK(leader() != slow);
  CHECK(says(slow, "lags"));
  set_call_times(slow, {});
  run_for(5s);
  CHECK(status(slow).problem == "");
}

TEST_CASE_FIXTURE(nodes, "trouble: no leader gives way to one that is no better") {
  const auto first = elect();
  const auto term = core(first).term();
  SUBCASE("a burst that all work off, the leader a tenth more slowly") {
    slow_down_all({.apply = 30ms});
    set_call_times(first, {.apply = 33ms});
    submit_at(follower(), "SET", 1'500);
  }
  SUBCASE("four applies of two seconds") {
    slow_down_all({.apply = 2s});
    submit_at(follower(), "SET", 4);
  }
  SUBCASE("the followers are slower") {
    slow_down_all({.apply = 300ms});
    set_call_times(first, {.apply = 200ms});
    submit_at(first, "SET", 100);
  }
  SUBCASE("a long read at the leader, for which nothing waits") {
    set_call_times(first, {.read = 5s});
    submit_at(first, "GET");
  }
  run_for(60s);
  CHECK(core(first).term() == term);
}

TEST_CASE_FIXTURE(nodes, "trouble: nodes that all replay elect a leader") {
  await(submit_at(elect(), "SET", 1'000));
  slow_down_all({.apply = 10ms});
  for (const auto id : ids())
    shut_down(id);
  start_all();
  const auto term = core(elect(3s)).term();
  run_for(11s);
  CHECK(core({0}).term() == term);
  CHECK(longest_wait({0}, 1s) < 100ms);
}

TEST_CASE_FIXTURE(nodes, "trouble: after a restart of all, a leader that replays slowly hands over") {
  const auto slow = elect(), behind = follower(0), late = follower(1);
  await(submit_at(slow, "SET", 60));
  crash(behind);
  await(submit_at(slow, "SET"));
  run_for(2s); // without a record of the replies, a restarted node would wait for a majority's replay
  crash(slow);
  crash(late);
  set_call_times(slow, {.apply = 400ms});
  start(slow);
  start(behind);
  REQUIRE(elect(5s) == slow); // it has the longer log
  SUBCASE("with two voters") {}
  SUBCASE("with three") { start(late); }
  CHECK(await(submit_at(behind, "SET")) < 3s);
  CHECK(leader() != slow);
}

TEST_CASE("trouble: a node that starts is fit only once it has got as far as the peers that it hears") {
  actors::health_monitor monitor;
  const auto is_fit_at = [&](log_index index) {
    actors::health_monitor::observation own{.log = {}, .applied = index, .is_voter = true};
    own.log.commit = own.log.stored = index;
    return monitor.check(own, instant{}).report.is_fit;
  };
  CHECK_FALSE(is_fit_at({5}));
  monitor.on_report({1}, {.applied = {10}, .stored = {10}}, true, instant{});
  CHECK_FALSE(is_fit_at({5}));
  CHECK(is_fit_at({10}));
}

// ---- the status

TEST_CASE_FIXTURE(nodes, "trouble: the status and the log name it, and say when it has passed") {
  const auto first = elect(), odd = follower();
  std::string log, problem, end;
  internals().on_log(
      [&](replica_id id, auto, const std::string& line) { log += id == odd ? line + '\n' : ""; });
  SUBCASE("a hung disk") {
    set_storage_latency(odd, 20s);
    problem = "a write to the disk has not finished", end = "the disk has finished";
  }
  SUBCASE("a hung state machine") {
    set_call_times(odd, {.apply = 20s});
    problem = "has not returned within 10 s", end = "the state machine has returned";
  }
  SUBCASE("it hears the leader, but cannot reach it") {
    network().cut_one_way(odd, first);
    problem = "cannot reach", end = "";
  }
  await(submit_at(first, "SET"));
  run_for(12s);
  CHECK_MESSAGE(says(odd, problem), status(odd).problem);
  set_storage_latency(odd, 0s);
  set_call_times(odd, {});
  heal();
  run_for(15s);
  CHECK(status(odd).problem == "");
  CHECK_MESSAGE(log.find(end, log.find(problem)) != std::string::npos, log);
  internals().on_log(nullptr);
}

// ---- reads

TEST_CASE_FIXTURE(nodes,
                  "trouble: a flood of reads delays a write by about a read, and none starts too late") {
  const auto healthy = follower(1);
  auto flooded = elect();
  SUBCASE("at the leader") {}
  SUBCASE("at a follower") { flooded = follower(0); }
  slow_down_all({.read = 10ms});
  submit_at(flooded, "GET", 4'000);
  const auto deadline = now() + 10s;
  CHECK(longest_wait(healthy, 9s) < 35ms);
  run_until(deadline);
  const auto started = reads_at(flooded);
  CHECK(started > 990);
  run_for(5s);
  for (const auto id : ids())
    CHECK(reads_at(id) == (id == flooded ? started : 0));
  CHECK(await(submit_at(flooded, "GET")) < 11ms);
}

TEST_CASE_FIXTURE(nodes, "trouble: the reads that follow many timeouts take turns with the writes too") {
  const auto healthy = follower(), flooded = elect();
  slow_down_all({.read = 10ms});
  submit_at(flooded, "GET", 4'000);
  run_for(9s);
  submit_at(flooded, "GET", 400);
  CHECK(longest_wait(healthy, 5s) < 100ms);
}

TEST_CASE_FIXTURE(nodes, "trouble: writes do not starve reads") {
  const auto reader = follower();
  slow_down_all({.apply = 2ms, .read = 1ms});
  const auto& read = submit_at(reader, "GET", 200);
  run_for(1ms);
  submit_at(elect(), "SET", 4'000);
  CHECK(await(read) < 1s);
}

TEST_CASE_FIXTURE(nodes, "trouble: a read waits for its own node, and not for the leader's state machine") {
  const auto first = elect(), slow = follower(0), healthy = follower(1);
  set_call_times(slow, {.apply = 1s});
  await(submit_at(first, "SET", 2));
  set_call_times(first, {.read = 900ms});
  submit_at(first, "GET");
  CHECK(await(submit_at(healthy, "GET")) < 1ms);
  CHECK(await(submit_at(slow, "GET")) > 1'900ms);
}

TEST_CASE("trouble: a long read at a follower runs once, and changes no leader") {
  nodes cluster({.timeout = 60s});
  const auto first = cluster.elect(), reader = cluster.follower(0), healthy = cluster.follower(1);
  const auto term = cluster.core(first).term();
  cluster.slow_down_all({.read = 16s});
  const auto& read = cluster.submit_at(reader, "GET");
  CHECK(cluster.longest_wait(healthy, 20s) < 35ms);
  CHECK(cluster.await(read) < 17s);
  for (const auto id : cluster.ids())
    CHECK(cluster.reads_at(id) == (id == reader ? 1 : 0));
  CHECK(cluster.core(first).term() == term);
}

// ---- retransmission

TEST_CASE_FIXTURE(nodes, "trouble: a burst on a slow link is sent once") {
  const auto first = elect(), origin = follower();
  network().set_quality(origin, first, testkit::link_quality{.bandwidth = 125'000});
  submit_at(origin, "SET", 300, 10'000);
  run_for(24s); // the link needs so long for them
  CHECK(await(submit_at(origin, "SET")) < 1s);
}

TEST_CASE_FIXTURE(nodes, "trouble: a write that meets a new connection is sent once") {
  const auto origin = follower();
  network().set_quality(testkit::link_quality{.delay = 5ms});
  constexpr int writes = 40;
  for (int step = 0; step < writes; ++step) {
    reset_connections(origin);
    run_for(step * 3ms);
    pause(origin); // it then finds the write and the leader's welcome together
    const auto& write = submit_at(origin, "SET");
    run_for(20ms);
    resume(origin);
    REQUIRE(await(write) < 1s);
    run_for(2s);
  }
  const auto is_write = [](const raft::entry_ptr& entry) { return decode_node_request(*entry).has_value(); };
  CHECK(std::ranges::count_if(internals().committed(), is_write) == writes);
}

TEST_CASE("trouble: a write that is skipped, because the session holds too many replies, is sent again") {
  struct large_replies : clock_machine {
    std::string apply(const command&, const apply_context&) override { return std::string(20 << 20, 'x'); }
  };
  testkit::test_cluster cluster(
      {.make_state = [] { return std::make_unique<large_replies>(); }, .timeout = 60s});
  const auto first = cluster.elect();
  const replica_id origin{static_cast<std::uint16_t>((first.value + 1) % 3)};
  for (int i = 0; i < 5; ++i) // four replies fill the session, so that the fifth write is skipped
    cluster.submit({"SET"}, first_client, origin);
  cluster.run_for(10s);
  for (const auto& write : cluster.requests())
    CHECK(write.outcome == outcome::ok);
}

// ---- time

TEST_CASE_FIXTURE(nodes, "trouble: time runs at the real rate under any leader, despite one wrong date") {
  const auto odd = follower(0);
  std::chrono::milliseconds skew = 24h;
  SUBCASE("ahead") {}
  SUBCASE("behind") { skew = -24h; }
  set_clock_skew(odd, skew);
  crash(odd);
  start(odd);
  run_for(1s);
  for (const auto next : {odd, follower(1), odd}) {
    transfer_leadership(elect(), next);
    run_for(10s);
    CHECK(leader() == next);
    CHECK(std::abs(time_error_ms(next)) < 10);
  }
  for (const auto id : ids())
    crash(id);
  run_for(1h);
  start_all();
  CHECK(std::abs(time_error_ms(odd)) < 10); // the downtime counts, from the first write on
}

TEST_CASE_FIXTURE(nodes, "trouble: time does not jump later, if no clocks agreed at its first write") {
  time_error_ms({0});
  for (const auto id : ids())
    crash(id);
  run_for(1h);
  set_clock_skew({0}, 24h);
  start({0});
  start({1});
  const auto error = time_error_ms({0});
  CHECK(error < -3'590'000);
  start({2});
  set_clock_skew({0}, 0h);
  run_for(20s);
  CHECK(std::abs(time_error_ms({0}) - error) < 100);
}

TEST_CASE_FIXTURE(nodes, "trouble: the downtime counts if the first leader is lost before it has added it") {
  const auto odd = elect(), next = follower(0), late = follower(1);
  crash(next);
  time_error_ms(odd);
  crash(odd);
  crash(late);
  run_for(1h);
  set_clock_skew(odd, 24h); // so that no majority of the clocks agrees
  start(odd);
  start(next);
  run_until([&] { return leader() == odd; }, now() + 5s); // it has the longer log
  REQUIRE(leader() == odd);
  run_for(900ms); // the follower asks it for the time, and it has not yet given up on the downtime
  crash(odd);
  start(late);
  CHECK(std::abs(time_error_ms(next)) < 10);
}

TEST_CASE_FIXTURE(nodes, "trouble: time does not jump under a leader that has started on slow links") {
  const auto first = elect(), distant = follower();
  for (const auto id : ids())
    set_clock_skew(id, 1h);
  run_for(10s);
  const auto error = time_error_ms(first);
  crash(distant);
  for (const auto id : ids())
    if (id != distant)
      network().set_quality(id, distant, testkit::link_quality{.delay = 300ms});
  start(distant);
  run_for(10s);
  transfer_leadership(first, distant);
  run_for(5s);
  REQUIRE(leader() == distant);
  CHECK(std::abs(time_error_ms(distant) - error) < 1'000);
}

TEST_CASE(
    "trouble: a late response settles the downtime only if it is the leader's, and the node has a time") {
  const actors::host services{.self = {0}};
  const std::vector<replica_id> voters{{0}, {1}, {2}};
  const replica_id leader{1}, follower{2};
  const instant start{1h};
  actors::log_clock clock(services, voters);
  clock.on_leader(leader, start);
  const auto is_settled_by = [&](replica_id peer) {
    const cluster::clock_response response{
        .sent = start, .wall_clock = {9'000}, .log_time_us = 9'000'000, .is_synchronized = true};
    clock.on_response(peer, response, start + 3s); // too late to be a sample
    return clock.is_synchronized();
  };
  CHECK_FALSE(is_settled_by(leader));
  clock.poll({5'000}, start); // the last timestamp in its log
  CHECK_FALSE(is_settled_by(follower));
  CHECK(is_settled_by(leader));
}

} // namespace troupe::test::node_trouble_test
