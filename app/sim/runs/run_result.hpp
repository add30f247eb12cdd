#pragma once

#include "protocol/raft/options.hpp"
#include "testkit/course/chaos_scenario.hpp"
#include "testkit/course/grade.hpp"
#include "testkit/course/run_log.hpp"
#include "testkit/course/scenario.hpp"
#include "testkit/diagnosis/analysis.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

namespace troupe::sim {

enum class run_mode {
  real,             ///< replica processes on the system clock
  actors,           ///< in-process actors on a simulated clock
  virtual_processes ///< replica processes on a simulated clock
};

constexpr std::string_view to_string(run_mode mode) { return mode == run_mode::real ? "real" : "virtual"; }

/// Parameters of one run. Runs of the same scenario share the scenario object.
struct run_plan {
  std::shared_ptr<const troupe::course::scenario> scenario;
  run_mode mode = run_mode::real;
  std::uint64_t seed = 0;
  bool durable = false; ///< store logs on disk
  /// If set, the seed generates the workload and the faults, and `scenario` only has the name and transport.
  std::shared_ptr<const course::chaos_settings> chaos = {};
  raft::replication_mode replication = raft::replication_mode::minimal_quorum; ///< of in-process actors
};

/// In seconds; nullopt if no request was answered.
struct latency_stats {
  std::optional<double> median, p99;
  std::optional<double> median_get, p99_get;
  std::optional<double> median_put, p99_put;
};

/// Kept small, because a long sweep stores one per run.
struct run_result {
  /// Whether it was cut short before it had failed.
  bool is_undecided() const { return stats.is_partial && verdict.passed(); }

  run_plan plan;
  course::run_stats stats; ///< without the latency samples
  latency_stats latency;
  course::error_map errors;
  course::verdict verdict;
  diagnosis::analysis analysis; ///< only for processes
  /// Hash of all events, identical for identical plans. Not on real time.
  std::optional<std::uint64_t> hash;
  std::uint64_t steps = 0;      ///< Raft steps of all replicas; in-process runs only
  std::uint64_t idle_turns = 0; ///< see process_cluster::idle_turns
};

struct run_results {
  std::vector<run_result> results; ///< in plan order; interrupted runs are omitted
  std::size_t planned = 0;
  bool stopped = false;                ///< by a signal
  std::vector<std::string> untested{}; ///< what all runs together should have tested, but have not
};

/// Grades a run and reduces its latency samples to percentiles.
/// @param scenario  what was run: the plan's, completed from the seed
run_result make_result(const run_plan& plan, const course::scenario& scenario, course::run_stats stats,
                       course::error_map errors);

} // namespace troupe::sim
