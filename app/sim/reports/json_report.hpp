#pragma once
// The --json report, specified in docs/reference/simulator.md.

#include "actors/json/writer.hpp"
#include "app/sim/runs/run_result.hpp"

#include <string>

namespace troupe::sim {

/// Returns one JSON object with the statistics of every run. Times are in seconds.
std::string format_json(const run_results& outcome);

/// Writes the members of one item of `runs`.
void write_run(json::json_writer& out, const run_result& run);

} // namespace troupe::sim
