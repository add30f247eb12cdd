#pragma once
// The --json report, specified in docs/reference/simulator.md.

#include "app/sim/runs/run_result.hpp"

#include <string>

namespace troupe::sim {

/// Returns one JSON object with the statistics of every run. Times are in seconds.
std::string format_json(const run_results& outcome);

} // namespace troupe::sim
