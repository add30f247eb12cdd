#include "app/sim/runs/run_result.hpp"

#include <utility>

namespace troupe::sim {

run_result make_result(const run_plan& plan, const course::scenario& scenario, course::run_stats stats,
                       course::error_map errors) {
  run_result result;
  result.plan = plan;
  result.verdict = course::grade(scenario, stats);
  const auto& [gets, puts] = stats.latencies;
  const auto all = stats.latencies.all();
  result.latency = {course::median_seconds(all), course::p99_seconds(all),     course::median_seconds(gets),
                    course::p99_seconds(gets),   course::median_seconds(puts), course::p99_seconds(puts)};
  stats.latencies = {};
  result.stats = std::move(stats);
  result.errors = std::move(errors);
  return result;
}

} // namespace troupe::sim
