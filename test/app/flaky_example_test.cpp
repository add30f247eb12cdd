// Tests the replica that docs/diagnose.md debugs. The page's exact output is checked by
// scripts/examples.

#include "test/app/sim_support.hpp"

#include <doctest/doctest.h>
#include <filesystem>

namespace troupe::test::flaky_example_test {

namespace {

const std::string flaky = TROUPE_TEST_DIR "/../docs/examples/flaky/replica.py";

/// Cuts the leader off with one follower, under so much load that they surely commit puts before it steps
/// down.
const std::string leader_in_minority = R"({"start_wait": 3, "lifetime": 3, "replicas": 5, "requests": 200,
  "mix": 0.5, "tests": {"maximum_get_generation_fail_fraction": 1},
  "events": [{"type": "part_leader", "time": 0.5}, {"type": "part_end", "time": 1.5}]})";

sim_result run_three_seeds(const temp_directory& dir, const std::string& replica) {
  return simulate(
      dir, {"--replica", replica, dir.write("cut.json", leader_in_minority), "--seed", "1", "--runs", "3"});
}

} // namespace

TEST_CASE("the flaky example loses puts, and the explanation points to its commit rule") {
  const temp_directory dir;
  const auto result = run_three_seeds(dir, flaky);
  CAPTURE(result.out);
  CHECK(result.status == 1);
  CHECK(result.out.find("The cause is ack-before-majority") != std::string::npos);
}

TEST_CASE(
    "a failure shrinks to a file that breaks the same rule, which the example passes once it is corrected") {
  const temp_directory dir;
  const auto result = simulate(
      dir, {"--replica", link_replica(dir, "variant.py", "ack-before-majority+double-vote"),
            dir.write("cut.json", leader_in_minority), "--seed", "1", "--shrink", "--shrink-time", "3"});
  CAPTURE(result.out);
  CHECK(contains(result.out, "s: broken rule: "));
  const std::string small = "troupe-failures/cut-1-small.json";
  CHECK(contains(file_contents(dir / small), R"("fails_on": "ack-before-majority")"));
  CHECK(simulate(dir, {"--replica", link_replica(dir, "variant.py", "correct"), small}).status == 0);
}

TEST_CASE("the flaky example passes once its faulty line is corrected") {
  const temp_directory dir;
  const std::string faulty_part = "stored[self.majority]";
  auto source = file_contents(flaky);
  const auto at = source.find(faulty_part);
  REQUIRE(at != std::string::npos);
  const auto corrected =
      dir.write("corrected.py", source.replace(at, faulty_part.size(), "stored[-self.majority]"));
  std::filesystem::permissions(corrected, std::filesystem::perms::owner_all);
  const auto result = run_three_seeds(dir, corrected);
  CAPTURE(result.out);
  CHECK(result.status == 0);
}

} // namespace troupe::test::flaky_example_test
