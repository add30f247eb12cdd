#pragma once
// Real mode: replicas are processes that communicate over the scenario's transport.

#include "actors/trace/recorder.hpp"
#include "app/sim/run_observer.hpp"
#include "app/sim/run_result.hpp"
#include "app/sim/watchdog.hpp"

#include <optional>
#include <string>

namespace troupe::sim {

struct real_run_config {
  std::string replica; ///< path of the executable
  const watchdog& guard;
  /// Each troupe-replica writes its trace to this path plus `.ID`. Empty disables tracing.
  std::string trace;
  trace::recorder* recorder = nullptr; ///< records network traffic
  instant start_time;                  ///< time origin of the trace
  int stop_fd = -1;                    ///< becomes readable when all runs must stop
};

/// Runs one scenario. Returns nullopt if interrupted. Throws std::runtime_error if the replicas cannot be
/// started. No child process outlives the call.
std::optional<run_result> run_real(const run_plan& plan, const real_run_config& config,
                                   run_observer& observer);

} // namespace troupe::sim
