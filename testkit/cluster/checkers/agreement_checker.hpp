#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace troupe::testkit {

/// The log and state of a running replica.
struct replica_state {
  const raft::core& core;
  /// State machine checksum; nullopt if the replica may not have applied all committed entries.
  std::optional<std::uint64_t> checksum;
};

/// Checks Log Matching, and State Machine Safety for replicas at the same index (Raft paper, figure 3).
void check_agreement(const std::vector<replica_state>& replicas, const violation_handler& report);

} // namespace troupe::testkit
