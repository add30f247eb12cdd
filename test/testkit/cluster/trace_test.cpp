// Traces of virtual runs are complete and deterministic, and do not affect the run.

#include "actors/trace/recorder.hpp"
#include "app/sim/reports/chaos_report.hpp"
#include "app/sim/runs/actor_run.hpp"
#include "test/support/recorded_trace.hpp"
#include "testkit/check/history/witness.hpp"
#include "testkit/check/trace/invariant_checker.hpp"
#include "testkit/cluster/chaos/node_chaos.hpp"
#include "testkit/cluster/chaos/replica_chaos.hpp"
#include "testkit/cluster/node/node_cluster.hpp"
#include "testkit/cluster/replica/course_cluster.hpp"

#include <doctest/doctest.h>
#include <map>
#include <set>

namespace troupe::test::cluster_trace_test {

using namespace std::chrono_literals;

namespace {

sim::run_result run_virtual_scenario(const course::scenario& config, std::uint64_t seed,
                                     trace::recorder* recorder) {
  sim::run_observer no_output;
  return sim::run_actors({std::make_shared<const course::scenario>(config), sim::run_mode::actors, seed},
                         no_output, recorder);
}

sim::run_result run_virtual_scenario(const char* name, std::uint64_t seed, trace::recorder* recorder) {
  return run_virtual_scenario(course::load_scenario(name), seed, recorder);
}

void check_causality(const trace::timeline& merged) {
  for (const auto& record : merged.records()) {
    if (record.cause == 0)
      continue;
    const auto* cause = merged.cause_of(record);
    REQUIRE(cause != nullptr);
    CHECK(cause->begin <= record.begin);
    CHECK(cause->lamport < record.lamport);
  }
}

} // namespace

TEST_CASE("trace: recording a scenario is deterministic and does not affect the run") {
  for (const auto* name : {"crash-4", "advanced-4", "partition-4"}) {
    CAPTURE(name);
    memory_sink first;
    memory_sink second;
    trace::recorder first_recorder(first);
    trace::recorder second_recorder(second);
    const auto untraced = run_virtual_scenario(name, 7, nullptr);
    CHECK(run_virtual_scenario(name, 7, &first_recorder).hash == untraced.hash);
    CHECK(run_virtual_scenario(name, 7, &second_recorder).hash == untraced.hash);
    const bool same = first.text == second.text;
    CHECK(same);
  }
}

TEST_CASE("trace: a scenario's trace satisfies the invariants and has a cause for every reply") {
  memory_sink sink;
  trace::recorder recorder(sink);
  const auto result = run_virtual_scenario("crash-4", 7, &recorder);
  const auto merged = load_trace(sink);
  check_causality(merged);
  const auto violation = trace::find_violation(merged);
  CHECK_MESSAGE(!violation, violation->description);
  const auto recorded = trace::history_of(merged);
  const auto completed = result.stats.gets_ok + result.stats.puts_ok;
  CHECK(recorded.operations.size() >= completed);
  CHECK_FALSE(history::find_order_violation(recorded.operations, recorded.writes_in_log));
  std::size_t replies = 0;
  for (const auto& record : merged.records()) {
    if (record.type != "send_reply")
      continue;
    ++replies;
    const auto path = merged.path_to(record);
    // Every causal chain starts at a network event or a timer.
    CHECK(path.size() > 3);
    CHECK((path.front()->kind == trace::event_kind::network || path.front()->from != "transport"));
  }
  CHECK(replies >= completed);
}

TEST_CASE("trace: recording does not affect a chaos run, and the trace satisfies the invariants") {
  const auto check_run = [](const auto& schedule) {
    CAPTURE(schedule.seed);
    memory_sink sink;
    trace::recorder recorder(sink);
    const auto untraced = testkit::chaos::run_schedule(schedule);
    const auto recorded = testkit::chaos::run_schedule(schedule, nullptr, &recorder);
    CHECK(recorded.hash == untraced.hash);
    CHECK(recorded.violations == untraced.violations);
    const auto merged = load_trace(sink);
    check_causality(merged);
    const auto violation = trace::find_violation(merged);
    CHECK_MESSAGE(!violation, violation->description);
  };
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    seed <= 20 ? check_run(testkit::chaos::generate_replica_schedule(seed))
               : check_run(testkit::chaos::generate_node_schedule(seed));
  }
}

TEST_CASE("trace: records message delivery status and process events") {
  memory_sink sink;
  trace::recorder recorder(sink);
  {
    testkit::course_cluster cluster({{.replicas = 3, .seed = 5}, &recorder});
    const auto leader = cluster.elect();
    cluster.network().set_quality({.loss = 0.3, .duplicate = 0.3});
    cluster.put("k", "v");
    cluster.isolate({leader});
    cluster.run_for(2s);
    cluster.heal();
    cluster.pause(leader);
    cluster.run_for(1s);
    cluster.resume(leader);
    cluster.crash(leader);
    cluster.run_for(1s);
    CHECK(cluster.verify().empty());
    recorder.end(cluster.now());
  }
  std::set<std::string> statuses;
  std::set<std::string> events;
  const auto text = sink.text.substr(0, sink.text.find("\n{\"event\":\"end\"") + 1);
  for (const auto& record : trace::read(text).records) {
    events.insert(record.event);
    if (record.kind == trace::event_kind::network)
      statuses.insert(record.outcome);
  }
  for (const auto* status : {"sent", "lost", "duplicated", "partitioned", "dead"})
    CHECK_MESSAGE(statuses.contains(status), status);
  for (const auto* event : {"start", "pause", "resume", "crash"})
    CHECK_MESSAGE(events.contains(event), event);
}

TEST_CASE("trace: what verify finds is an effect of its request's reply, or else of its sending") {
  for (const bool is_answered : {true, false})
    for (const bool throws : {true, false}) {
      const auto invariant = [throws](state_machine& state) -> std::optional<std::string> {
        if (state.read({"GET", "k"}, {}) != "bad")
          return std::nullopt;
        return throws ? throw std::runtime_error("bad") : "bad";
      };
      memory_sink sink;
      trace::recorder recorder(sink);
      testkit::node_cluster cluster({{.invariant = invariant}, &recorder});
      const auto leader = cluster.elect();
      cluster.put("k", "good");
      const replica_id origin{static_cast<std::uint16_t>((leader.value + 1) % 3)};
      if (!is_answered)
        cluster.network().cut_one_way(leader, origin);
      cluster.submit({"SET", "k", "bad"}, testkit::first_client, origin);
      cluster.run_for(100ms);
      cluster.crash(origin);
      cluster.heal();
      cluster.put("k", "good");
      cluster.run_for(20s);
      CHECK(cluster.verify().size() == 1);
      recorder.end(cluster.now());
      const auto merged = load_trace(sink);
      check_causality(merged);
      const auto* cause = merged.cause_of(*trace::find_violation(merged).value().events.back());
      REQUIRE(cause != nullptr);
      CHECK(cause->mid == cluster.request(1).mid);
      CHECK((is_answered ? cause->to : cause->from) == "C000");
    }
}

TEST_CASE("trace: neither verify nor the history of a trace takes a stale read to be linearizable") {
  memory_sink sink;
  trace::recorder recorder(sink);
  testkit::node_cluster cluster({{}, &recorder});
  const replica_id behind{static_cast<std::uint16_t>((cluster.elect().value + 1) % 3)};
  cluster.put("k", "old");
  cluster.run_for(1s);
  cluster.isolate({behind});
  cluster.put("k", "new");
  cluster.run_for(1s);
  const auto read_stale = [&](const command& cmd) {
    return *cluster.await(cluster.begin_stale_read(behind, cmd)).reply;
  };
  CHECK(read_stale({"GET", "k"}).value == "old");
  CHECK(read_stale({"DEL", "k"}).outcome == outcome::no_effect);
  CHECK_THROWS_AS(read_stale({}), testkit::usage_error);
  CHECK(cluster.get("k") == "new");
  CHECK(cluster.verify().empty());
  recorder.end(cluster.now());
  const auto merged = load_trace(sink);
  const auto recorded = trace::history_of(merged);
  CHECK(recorded.operations.size() == 3);
  CHECK(trace::replay_log(merged, recorded).mismatches.empty());
}

TEST_CASE("trace: a timer message is caused by the handler that armed the timer") {
  memory_sink sink;
  trace::recorder recorder(sink);
  testkit::node_cluster cluster({{.replicas = 3, .seed = 5}, &recorder});
  cluster.elect();
  cluster.run_for(1s);
  recorder.end(cluster.now());
  const auto merged = load_trace(sink);
  std::size_t ticks = 0;
  for (const auto& record : merged.records())
    if (record.type == "raft_tick") {
      ++ticks;
      CHECK(record.from == "timer");
      const auto* cause = merged.cause_of(record);
      REQUIRE(cause != nullptr);
      CHECK(cause->to == "raft");
      CHECK(cause->replica == record.replica);
    }
  CHECK(ticks > 5);
}

namespace {

std::map<std::string, std::uint64_t> count_statuses(const memory_sink& sink) {
  std::map<std::string, std::uint64_t> statuses;
  for (const auto& record : trace::read(sink.text).records)
    if (record.kind == trace::event_kind::network)
      ++statuses[record.outcome];
  return statuses;
}

} // namespace

TEST_CASE("trace: distinguishes partition drops from random loss") {
  std::vector<course::scenario> scenarios;
  for (const auto* name : {"partition-2", "partition-4", "unreliable-3", "advanced-4"})
    scenarios.push_back(course::load_scenario(name));
  // Covers replicas that are both dead and partitioned.
  scenarios.push_back(course::parse_scenario(
      R"({"lifetime": 20, "replicas": 5, "requests": 200, "mix": 0.5, "drops": 0.1, "events": [
          {"type": "kill_leader", "time": 5}, {"type": "part_easy", "time": 9}, {"type": "part_end", "time": 12},
          {"type": "kill_non_leader", "time": 13}, {"type": "part_easy", "time": 14}]})",
      "test", "test"));
  std::uint64_t cut = 0;
  std::uint64_t lost = 0;
  for (const auto& config : scenarios)
    for (std::uint64_t seed = 1; seed <= 4; ++seed) {
      CAPTURE(config.name);
      CAPTURE(seed);
      memory_sink sink;
      trace::recorder recorder(sink);
      const auto stats = run_virtual_scenario(config, seed, &recorder).stats;
      auto statuses = count_statuses(sink);
      CHECK(statuses["partitioned"] == stats.lost_by_partition);
      // A random drop on the link to a dead replica may be recorded as either.
      CHECK(statuses["lost"] <= stats.lost_by_drops);
      CHECK(statuses["lost"] + statuses["dead"] >= stats.lost_by_drops);
      cut += statuses["partitioned"];
      lost += statuses["lost"];
    }
  CHECK(cut > 500);
  CHECK(lost > 500);
}

TEST_CASE("trace: the report of a failed chaos run names a trace that contains the violation") {
  auto plan = testkit::chaos::generate_replica_schedule(3);
  plan.faults.clear();
  plan.requests.resize(10);
  // The value exceeds the datagram size, so the client retries forever.
  plan.requests.front().command = command{"SET", "k0", std::string(100'000, 'x')};
  plan.requests.front().retry.retry_after = 1s;
  memory_sink sink;
  trace::recorder recorder(sink);
  const auto run = testkit::chaos::run_schedule(plan, nullptr, &recorder);
  REQUIRE_FALSE(run.passed());
  const auto violation = trace::find_violation(load_trace(sink));
  REQUIRE(violation.has_value());
  CHECK(violation->description.find(run.violations.front()) != std::string::npos);

  const auto path = sim::trace_path_for_seed("folder/runs.jsonl", plan.seed);
  CHECK(path == "folder/runs-3.jsonl");
  const auto report = sim::describe_failure(plan.seed, plan.describe(), run,
                                            {"troupe-sim chaos --seed 3 --runs 1", "  a line", path, "", ""});
  CHECK(report.starts_with("seed 3 FAILED: every request eventually completes"));
  CHECK(report.find("\nreplay: troupe-sim chaos --seed 3 --runs 1\n") != report.npos);
  CHECK(report.ends_with("\ntrace: folder/runs-3.jsonl"));
  CHECK(sim::describe_failure(plan.seed, plan.describe(), run, {"", "", path, "folder/runs-3.html", ""})
            .ends_with("\ntrace: folder/runs-3.jsonl\nreport: folder/runs-3.html"));
  CHECK(sim::describe_failure(plan.seed, plan.describe(), run, {"", "", "", "", ""}).find("\ntrace: ") ==
        std::string::npos);
}

} // namespace troupe::test::cluster_trace_test
