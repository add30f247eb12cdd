#include "testkit/cluster/doctest_fixture.hpp"

namespace troupe::test::fixture_test {

using namespace std::chrono_literals;

TEST_CASE_FIXTURE(testkit::cluster_fixture<5>, "fixture: a crashed leader is replaced") {
  elect();
  CHECK(put("k", "v"));
  CHECK(crash_leader() != no_replica);
  CHECK(get("k") == "v");
}

/// Only course replicas have leases.
struct three_replica_fixture : testkit::cluster_fixture<3, 11> {
  three_replica_fixture() : cluster_fixture({.wire = testkit::wire_format::course_json}) {}
};

TEST_CASE_FIXTURE(three_replica_fixture, "fixture: an expected violation does not fail the test") {
  const auto leader = elect();
  CHECK(put("k", "old"));
  set_clock_rate(leader, 100'000);
  isolate({leader});
  run_for(4s);
  CHECK(put("k", "new"));
  submit(command{"GET", "k"}, {0xC009}, leader, {.retry_after = 0s});
  run_for(10ms);
  expect_violation("one lease holder at a time");
  expect_violation("linearizable reads");
}

TEST_CASE_FIXTURE(three_replica_fixture,
                  "fixture: an unexpected violation fails the test" * doctest::should_fail()) {
  const auto leader = elect();
  set_clock_rate(leader, 100'000);
  isolate({leader});
  run_for(4s);
}

} // namespace troupe::test::fixture_test
