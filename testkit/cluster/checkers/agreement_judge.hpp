#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace troupe {

/// The log and state of a running replica.
struct held_state {
  const raft::core& core;
  /// State machine checksum; nullopt if the replica may not have applied all committed entries.
  std::optional<std::uint64_t> digest;
};

/// Checks Log Matching, and State Machine Safety for replicas at the same index (Raft paper, figure 3).
void judge_agreement(const std::vector<held_state>& replicas, const report_violation& report);

} // namespace troupe
