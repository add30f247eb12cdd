#pragma once
// Executes a list of runs, optionally in parallel.

#include "app/sim/options.hpp"
#include "app/sim/run_result.hpp"
#include "app/sim/watchdog.hpp"

#include <functional>
#include <vector>

namespace troupe::sim {

struct run_results {
  std::vector<run_result> results; ///< in plan order; interrupted runs are omitted
  std::size_t planned = 0;
  bool stopped = false;
  /// Flushes the trace and writes the HTML report, which can be slow. Throws usage_error.
  std::function<void()> write_recording = [] {};
};

/// Stops early when `stop_fd` becomes readable. Rethrows a run's exception after the other runs have
/// finished.
run_results run_all(const std::vector<run_plan>& plans, const options& options, const watchdog& guard,
                    int stop_fd);

} // namespace troupe::sim
