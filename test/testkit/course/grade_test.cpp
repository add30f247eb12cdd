#include "testkit/course/grade.hpp"

#include <doctest/doctest.h>

namespace troupe::test::grade_test {

using namespace troupe::course;
using namespace std::chrono_literals;

static course::scenario example() {
  course::scenario config;
  config.requests = 100;
  config.replicas = 5;
  config.mix = 0.2;
  config.benchmarks = course::benchmarks{{1000, 2000, 3000}, {1, 2, 3}, {0, 2, 5}, {0.001, 0.002, 0.003}};
  return config;
}

static run_stats passing_stats() {
  run_stats stats;
  stats.gets = 20;
  stats.puts = 80;
  stats.puts_ok = 80;
  stats.total_msgs = 200; // 100 requests x 5 replicas x 0.8 x 0.5
  stats.latencies.puts = {500us};
  return stats;
}

static bool passes(const run_stats& stats) { return grade(example(), stats).passed(); }

TEST_CASE("a tier is reached only strictly below its limit") {
  const course::tier_limits limits{10, 20, 30};
  CHECK(tier_of(9.999, limits) == 0);
  CHECK(tier_of(10, limits) == 1);
  CHECK(tier_of(20, limits) == 2);
  CHECK(tier_of(29, limits) == 2);
  CHECK(tier_of(30, limits) == 3);
  CHECK(tier_of(0, {0, 1, 2}) == 1);
}

TEST_CASE("tiers are ordered as messages, failures, duplicates, latency") {
  auto stats = passing_stats();
  stats.total_msgs = 1000;
  stats.fails = 1;
  stats.gets_unanswered = 1;
  stats.duplicates = 5;
  CHECK(grade(example(), stats).tiers == tiers{1, 2, 3, 0});
}

TEST_CASE("failures count fail replies and unanswered requests") {
  run_stats stats;
  stats.fails = 1;
  stats.gets_unanswered = 10;
  stats.puts_unanswered = 100;
  CHECK(stats.failures() == 111);
}

TEST_CASE("an incorrect run gets the worst tier in every category") {
  auto stats = passing_stats();
  stats.incorrect = 1;
  stats.incorrect_reasons = {"why"};
  const auto result = grade(example(), stats);
  CHECK_FALSE(result.passed());
  CHECK(result.tiers == tiers{3, 3, 3, 3});
  CHECK(result.failed_checks == std::vector<std::string>{"1 incorrect: why"});
}

TEST_CASE("a scenario without benchmarks has no tiers") {
  auto config = example();
  config.benchmarks.reset();
  CHECK_FALSE(grade(config, passing_stats()).tiers);
}

TEST_CASE("a run fails if a replica dies or no put succeeds") {
  CHECK(passes(passing_stats()));
  auto dead = passing_stats();
  dead.deaths = {"0001"};
  CHECK_FALSE(passes(dead));
  auto empty = passing_stats();
  empty.puts_ok = 0;
  CHECK_FALSE(passes(empty));
}

TEST_CASE("at most half of the gets and half of the puts may be unanswered") {
  auto stats = passing_stats();
  stats.gets_unanswered = 10;
  stats.puts_unanswered = 40;
  CHECK(passes(stats));
  stats.gets_unanswered = 11;
  CHECK_FALSE(passes(stats));
  stats.gets_unanswered = 10;
  stats.puts_unanswered = 41;
  CHECK_FALSE(passes(stats));
}

TEST_CASE("the unanswered limit is relative to the planned requests") {
  auto stats = passing_stats();
  stats.gets = 18;
  stats.gets_not_generated = 2;
  stats.puts = 42; // 40 were planned as puts
  stats.puts_unanswered = 20;
  CHECK(passes(stats));
  stats.puts_unanswered = 21;
  CHECK_FALSE(passes(stats));
  stats.puts_unsent = 2; // the run ended early
  CHECK(passes(stats));
}

TEST_CASE("a run fails if the course simulator would hang") {
  auto stats = passing_stats();
  stats.hangs = {"0001 does not exit"};
  CHECK_FALSE(passes(stats));
}

TEST_CASE("at most a tenth of the gets may fail to be generated") {
  auto stats = passing_stats();
  stats.gets = 18;
  stats.gets_not_generated = 2;
  CHECK(passes(stats));
  stats.gets = 17;
  stats.gets_not_generated = 3;
  CHECK_FALSE(passes(stats));
}

TEST_CASE("a run fails with fewer messages than replication requires") {
  auto stats = passing_stats();
  stats.total_msgs = 199;
  CHECK_FALSE(passes(stats));
}

TEST_CASE("an even number of samples yields the upper median") {
  CHECK_FALSE(median_seconds({}));
  CHECK(*median_seconds({3s, 1s, 2s}) == doctest::Approx(2));
  CHECK(*median_seconds({4s, 1s, 2s, 10s}) == doctest::Approx(4));
}

TEST_CASE("median latency covers gets and puts, and gets the worst tier without samples") {
  auto stats = passing_stats();
  stats.latencies.gets = {2500us, 2500us};
  CHECK(*stats.median_latency() == doctest::Approx(0.0025));
  CHECK(grade(example(), stats).tiers->at(3) == 2);
  stats.latencies = {};
  CHECK(grade(example(), stats).tiers->at(3) == 3);
}

TEST_CASE("p99 uses the nearest rank") {
  std::vector<duration> values;
  for (int i = 1; i <= 200; ++i)
    values.push_back(std::chrono::seconds(i));
  CHECK(*p99_seconds(values) == doctest::Approx(198));
  CHECK(*p99_seconds({5s}) == doctest::Approx(5));
  CHECK_FALSE(p99_seconds({}));
}

TEST_CASE("a partial run fails only by what no continuation could mend") {
  run_stats stats;
  stats.is_partial = true;
  stats.puts = stats.puts_unanswered = 56;
  stats.gets_not_generated = 4; // of at most 48
  CHECK_FALSE(is_bound_to_fail(example(), stats));
  CHECK(passes(stats));
  CHECK_FALSE(grade(example(), stats).tiers);
  stats.gets_not_generated = 5; // of at most 49
  CHECK(is_bound_to_fail(example(), stats));
  CHECK(grade(example(), stats).failed_checks.size() == 1);
}

} // namespace troupe::test::grade_test
