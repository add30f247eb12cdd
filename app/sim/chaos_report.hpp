#pragma once
// Failure report of a chaos run.

#include "testkit/cluster/chaos/run.hpp"

#include <cstdint>
#include <string>

namespace troupe::sim {

/// Inserts the seed into a path: `runs.jsonl` becomes `runs-4711.jsonl`.
std::string trace_of_one(const std::string& path, std::uint64_t seed);

/// Material for debugging a failed run.
struct failure_traces {
  std::string replay;       ///< command line that reproduces the failure
  std::string last_moments; ///< one event per line
  std::string trace;        ///< path; empty if no trace was written
  std::string page;         ///< path; empty if no HTML report was written
  std::string unwritten;    ///< empty unless writing one of the two files failed
};

/// Returns several lines without a trailing newline. Precondition: `outcome` has a violation.
std::string describe_failure(const chaos::schedule& s, const chaos::outcome& o, const failure_traces& t);

} // namespace troupe::sim
