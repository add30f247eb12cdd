// Pauses and kills real replica processes under load. The cluster must stay available and keep all
// acknowledged writes.

#include "test/app/sim_support.hpp"

#include <doctest/doctest.h>

namespace troupe::test::service_test {

namespace {

/// The run fails if a get misses an acknowledged write.
sim_result run_short_scenario(const std::string& events) {
  const temp_directory dir;
  const auto scenario = dir.write(
      "service.json",
      R"({"lifetime": 10, "replicas": 5, "requests": 200, "mix": 0.5, "start_wait": 3, "end_wait": 2,
                          "tests": {"maximum_get_generation_fail_fraction": 1}, "events": [)" +
          events + "]}");
  return simulate(dir, {"--real", "--replica", TROUPE_REPLICA, scenario});
}

} // namespace

TEST_CASE("a leader paused for six seconds is replaced and resumes safely") {
  const auto result =
      run_short_scenario(R"({"type": "pause_leader", "time": 2}, {"type": "resume", "time": 8})");
  INFO(result.out, result.err);
  CHECK(result.status == 0);
  CHECK(result.run()["failures"].GetUint64() == 0);
  // Confirms that the pause was long enough to cause an election. Clients of the paused leader keep waiting,
  // because they only abandon replicas known to be dead.
  CHECK(result.run()["leader_changes"].GetUint64() >= 1);
}

TEST_CASE("durable replicas serve requests without failures") {
  const temp_directory dir;
  const auto scenario = dir.write(
      "s.json",
      R"({"lifetime": 3, "replicas": 3, "requests": 120, "mix": 0.5, "start_wait": 1.5, "end_wait": 1,
                    "tests": {"maximum_get_generation_fail_fraction": 1}})");
  const auto result = simulate(dir, {"--real", "--durable", "--replica", TROUPE_REPLICA, scenario});
  CAPTURE(result.err);
  CHECK(result.status == 0);
  CHECK(result.run()["failures"].GetInt() == 0);
}

TEST_CASE("the cluster stays available while a minority is paused or crashed") {
  const auto result =
      run_short_scenario(R"({"type": "pause_non_leader", "time": 1}, {"type": "crash_non_leader", "time": 2},
                         {"type": "resume", "time": 6}, {"type": "crash_leader", "time": 7})");
  INFO(result.out, result.err);
  CHECK(result.status == 0);
  // Only requests sent to a replica just before its crash, or while it was paused until then, may go
  // unanswered.
  for (const auto& request : result.run()["unanswered"].GetArray())
    CHECK(request["killed_after"].IsDouble());
  CHECK(result.run()["fails"].GetUint64() == 0);
}

} // namespace troupe::test::service_test
