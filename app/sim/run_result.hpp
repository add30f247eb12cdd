#pragma once

#include "testkit/course/grade.hpp"
#include "testkit/course/run_log.hpp"
#include "testkit/course/scenario.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

namespace troupe::sim {

enum class run_mode {
  real,        ///< replica processes on the system clock
  virtual_time ///< in-process actors on a simulated clock
};

constexpr std::string_view to_string(run_mode mode) {
  switch (mode) {
  case run_mode::real:
    return "real";
  case run_mode::virtual_time:
    return "virtual";
  }
  return "?";
}

/// Parameters of one run. Runs of the same scenario share the scenario object.
struct run_plan {
  std::shared_ptr<const troupe::course::scenario> scenario;
  run_mode mode = run_mode::real;
  std::uint64_t seed = 0;
  bool durable = false; ///< store logs on disk
};

/// In seconds; nullopt if no request was answered.
struct latency_stats {
  std::optional<double> median, p99;
  std::optional<double> median_get, p99_get;
  std::optional<double> median_put, p99_put;
};

/// Kept small, because a long sweep stores one per run.
struct run_result {
  run_plan plan;
  course::run_stats stats; ///< without the latency samples
  latency_stats latency;
  course::error_map errors;
  course::verdict verdict;
  /// Hash of all events, identical for identical plans. Virtual mode only.
  std::optional<std::uint64_t> hash;
  std::uint64_t steps = 0; ///< Raft steps of all replicas; virtual mode only
};

/// Grades a run and reduces its latency samples to percentiles.
run_result make_result(const run_plan& plan, course::run_stats stats, course::error_map errors);

} // namespace troupe::sim
