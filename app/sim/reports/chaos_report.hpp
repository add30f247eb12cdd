#pragma once
// Failure report of a chaos run.

#include "testkit/cluster/chaos/run.hpp"

#include <cstdint>
#include <string>

namespace troupe::sim {

/// Why a search with --faults is inconclusive.
inline constexpr std::string_view no_fault_injected =
    "none of the faults that --faults names occurred; raise --runs or --for";

/// Inserts the seed into a path: `runs.jsonl` becomes `runs-4711.jsonl`.
std::string trace_path_for_seed(const std::string& path, std::uint64_t seed);

/// Material for debugging a failed run.
struct failure_artifacts {
  std::string replay;        ///< command line that reproduces the failure
  std::string recent_events; ///< one event per line
  std::string trace;         ///< path; empty if no trace was written
  std::string report;        ///< path; empty if no HTML report was written
  std::string write_errors;  ///< empty unless writing one of the two files failed
};

/// Returns several lines without a trailing newline. Precondition: `outcome` has a violation.
/// @param cluster  the description of the schedule
std::string describe_failure(std::uint64_t seed, std::string_view cluster,
                             const testkit::chaos::run_result& outcome, const failure_artifacts& artifacts);

} // namespace troupe::sim
