#pragma once
// Checks Raft's invariants offline on a trace, without replicas or CAF.

#include "testkit/check/trace/client_history.hpp"
#include "testkit/trace/reader.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::trace {

/// A description of a violated invariant, and the events that demonstrate it.
struct violation {
  std::string description;
  std::vector<const trace_record*> events;
};

/// Returns the first violation, including those recorded by the run itself. Checks:
/// - election safety, leader append-only, log matching, leader completeness and state machine safety (figure
///   3 of the extended Raft paper)
/// - terms and commit indexes are monotonic, and a replica votes once per term
/// - entries are applied once and in order
/// - leases do not overlap
///
/// If `find_lost_records` finds any, only what the run has recorded counts.
std::optional<violation> find_violation(const timeline& timeline);

} // namespace troupe::trace
