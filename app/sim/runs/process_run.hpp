#pragma once
// Runs a scenario against replica processes, on real or on virtual time.

#include "app/sim/runs/run_observer.hpp"
#include "app/sim/runs/run_recording.hpp"
#include "app/sim/runs/run_result.hpp"
#include "app/sim/system/watchdog.hpp"
#include "testkit/course/shrink.hpp"
#include "testkit/diagnosis/protocol_check.hpp"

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
  /// Is asked as often. Once it returns true, the run ends with a partial result.
  std::function<bool(const course::scenario&, const course::run_stats&)> is_cut_short = {};
  /// Gets what has happened in a run that is abandoned.
  std::function<void(const run_plan&, const course::run_stats&, const run_recording&)> on_interrupt = {};
  /// Further variables for a replica, as `NAME=value`.
  std::function<std::vector<std::string>(replica_id)> environment = {};
  /// See course::simulation_options::adversary.
  std::function<std::unique_ptr<course::adversary>()> make_adversary = {};
  std::uint64_t max_packets = course::max_packets_limit; ///< lowers that of the scenario
  diagnosis::protocol protocol = {};
  diagnosis::protocol_check* protocol_check = nullptr; ///< if set, it gets each run that is analyzed
  bool recognizes_protocol = true;                     ///< whether each run completes `protocol` for itself
  bool checks_rules = true; ///< if not, the caller calls `analyze` once it knows the protocol
};

struct process_outcome {
  run_result result; ///< `stats.first_failure` is set if the run has failed
  course::scenario replay;
  history::operations history;
  run_recording recording;

  /// Precondition: the run has failed.
  course::failed_run as_failed_run() const;
  /// Like `as_failed_run`. But if a broken rule has led to the failure, that takes the failure's place.
  course::failed_run as_broken_rule() const;
};

/// A finding as the failure of a run that has begun at `start`.
course::failure as_failure(const diagnosis::finding& found, instant start);

/// Checks Raft's rules, as `run_processes` does for its result.
diagnosis::analysis analyze(const run_recording& recording, const course::scenario& scenario,
                            const course::run_stats& stats, const process_settings& settings);

/// Returns nullopt if the run is interrupted or cancelled. Throws needs_real_time, or std::runtime_error if
/// the replicas cannot be started. No child process outlives the call. Runs on real time that need Unix
/// sockets wait for each other.
std::optional<process_outcome> run_processes(const run_plan& plan, const process_settings& settings,
                                             run_observer& observer);

/// For transcript::must_stop. After a signal, all analyses together get half a second, which lets the usual
/// ones finish. A longer one throws diagnosis::interrupted.
bool analysis_must_stop(int stop_fd);

} // namespace troupe::sim
