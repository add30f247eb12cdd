#pragma once
// Runs a scenario against replica processes, on real or on virtual time.

#include "app/sim/runs/run_observer.hpp"
#include "app/sim/runs/run_recording.hpp"
#include "app/sim/runs/run_result.hpp"
#include "app/sim/system/watchdog.hpp"
#include "testkit/course/shrink.hpp"

#include <functional>
#include <optional>
#include <string>

namespace troupe::sim {

struct process_settings {
  std::string replica; ///< absolute path of the executable
  const watchdog& guard;
  int stop_fd = -1; ///< becomes readable when all runs must stop
  /// On real time, each troupe-replica writes its own trace to this path plus `.ID`. Empty disables that.
  std::string replica_traces = {};
  /// Is asked often, with the time since the start of the run. The run is abandoned once it returns true.
  std::function<bool(duration)> is_cancelled = {};
  /// Gets what has happened in a run that is abandoned.
  std::function<void(const run_plan&, const course::run_stats&, const run_recording&)> on_interrupt = {};
};

struct process_outcome {
  run_result result; ///< `stats.first_failure` is set if the run has failed
  course::scenario replay;
  history::operations history;
  run_recording recording;

  /// Precondition: the run has failed.
  course::failed_run as_failed_run() const;
  void write_trace(trace::recorder& recorder) const;
};

/// Returns nullopt if the run is interrupted or cancelled. Throws needs_real_time, or std::runtime_error if
/// the replicas cannot be started. No child process outlives the call.
std::optional<process_outcome> run_processes(const run_plan& plan, const process_settings& settings,
                                             run_observer& observer);

} // namespace troupe::sim
