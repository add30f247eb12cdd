#include "app/sim/runs/actor_run.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::virtual_run_test {

using namespace troupe::sim;
using namespace std::chrono_literals;

namespace {

run_result run_with_seed(const course::scenario& config, std::uint64_t seed) {
  run_observer no_output;
  return run_actors({std::make_shared<const course::scenario>(config), run_mode::actors, seed}, no_output);
}

std::string first_failure(const run_result& result) {
  return result.verdict.passed() ? "" : result.verdict.failed_checks.front();
}

} // namespace

TEST_CASE("virtual run: all scenarios pass") {
  for (const auto& name : course::builtin_scenario_names())
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      CAPTURE(name);
      CAPTURE(seed);
      const auto run = run_with_seed(course::load_scenario(name), seed);
      CHECK(first_failure(run) == "");
      CHECK(run.stats.violations.empty());
      CHECK(run.stats.fails == 0);
    }
}

TEST_CASE("virtual run: all scenarios pass with each simulator transport") {
  for (const auto transport : {json::transport_kind::stream, json::transport_kind::seqpacket})
    for (const auto& name : course::builtin_scenario_names()) {
      CAPTURE(name);
      CAPTURE(to_string(transport));
      CHECK(first_failure(run_with_seed(course::load_scenario(name, transport), 1)) == "");
    }
}

TEST_CASE("virtual run: only requests sent just before a kill get no reply") {
  for (const auto& name : course::builtin_scenario_names()) {
    CAPTURE(name);
    for (const auto& request : run_with_seed(course::load_scenario(name), 7).stats.unanswered) {
      REQUIRE(request.killed_after.has_value());
      CHECK(*request.killed_after < 100us);
    }
  }
}

TEST_CASE("virtual run: a request may be lost with a replica that could not answer for a long time") {
  using enum course::event_type;
  auto scenario = course::load_scenario("crash-1");
  scenario.lifetime = 9s;
  scenario.requests = 150;
  for (const auto fault : {pause_non_leader, part_hard}) {
    CAPTURE(to_string(fault));
    scenario.events = {{fault, 0s}, {crash_non_leader, 5s}, {resume, 6s}, {part_end, 6s}};
    std::size_t lost_long_before_kill = 0;
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
      CAPTURE(seed);
      const auto run = run_with_seed(scenario, seed);
      CHECK(run.stats.violations.empty());
      for (const auto& request : run.stats.unanswered) {
        const bool is_early = request.sent < scenario.start_wait + 4s;
        lost_long_before_kill += is_early ? 1 : 0;
        if (is_early) // the kill is the explanation only if the replica has not run since
          CHECK(request.killed_after.has_value() == (fault == pause_non_leader));
      }
    }
    CHECK(lost_long_before_kill > 0);
  }
}

TEST_CASE("virtual run: a replica that is cut off or paused until the end need not answer") {
  using enum course::event_type;
  auto scenario = course::load_scenario("crash-1");
  for (const auto fault : {pause_leader, part_hard}) {
    CAPTURE(to_string(fault));
    scenario.events = {{fault, scenario.lifetime - 2s}};
    const auto run = run_with_seed(scenario, 1);
    CHECK_FALSE(run.stats.unanswered.empty());
    CHECK(run.stats.violations.empty());
  }
}

TEST_CASE("virtual run: a seed produces the same history on every platform") {
  const auto scenario = course::load_scenario("advanced-4");
  const auto run = run_with_seed(scenario, 42);
  CHECK(run_with_seed(scenario, 42).hash == run.hash);
  CHECK(run_with_seed(scenario, 43).hash != run.hash);
  // Identical in every build. Update it when messages or their timing change.
  CHECK(fmt::format("{:016x}", run.hash.value()) == "5fbe225aed7fe137");
}

TEST_CASE("virtual run: paused and crashed leaders are replaced") {
  auto config = course::load_scenario("simple-2");
  config.events = {{course::event_type::pause_leader, 3s},
                   {course::event_type::resume, 7s},
                   {course::event_type::crash_leader, 9s},
                   {course::event_type::pause_non_leader, 12s},
                   {course::event_type::resume, 14s}};
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const auto run = run_with_seed(config, seed);
    CAPTURE(seed);
    CHECK(first_failure(run) == "");
    CHECK(run.stats.leader_changes >= 2);
    CHECK(run.stats.events.size() == 5);
  }
}

TEST_CASE("virtual run: missing replies without a quorum are not a violation") {
  auto config = course::load_scenario("simple-2");
  REQUIRE(config.replicas == 5);
  config.events = {{course::event_type::crash_leader, 5s},
                   {course::event_type::crash_non_leader, 8s},
                   {course::event_type::crash_leader, 10s}};
  const auto run = run_with_seed(config, 1);
  CHECK(run.stats.unanswered.size() > 10);
  CHECK(run.stats.violations.empty());
}

} // namespace troupe::test::virtual_run_test
