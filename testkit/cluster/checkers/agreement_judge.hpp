#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace troupe {

/// What a running replica holds.
struct held_state {
  const raft::core& core;
  /// Of its state machine; nothing if that has not heard of all that is committed.
  std::optional<std::uint64_t> digest;
};

/// Compares logs entry by entry, and the state machines of those that have applied the same.
void judge_agreement(const std::vector<held_state>& replicas, const report_violation& report);

} // namespace troupe
