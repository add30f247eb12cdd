#pragma once
// The leader admits only the next write of each session. cluster_state enforces exactly-once semantics when
// it applies the log; this filter only keeps retransmissions from filling the log.

#include "server/cluster/cluster_state.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <unordered_map>

namespace troupe::replication {

enum class admission_result {
  admitted,
  duplicate, ///< already in the log
  gap        ///< an earlier write is missing, or the session is unknown
};

/// Tracks the next sequence number of each session, for one term. Before `admit` is called, the state must
/// have applied an entry of that term, and thus all inherited entries.
class admission_filter {
 public:
  /// Admits the entry if it is the next of its session. A node retransmits a batch unchanged, so its first
  /// write decides for all.
  /// @param writes  the number of writes in the entry that begins with `id`
  admission_result admit(const cluster::write_id& id, const cluster::cluster_state& state,
                         std::size_t writes = 1) {
    auto next = next_.find(id.session);
    // After `roll_back`, copies of the later writes may still wait in the leader's queue, and be applied.
    // Their node never sends them again, so only the state can close that gap.
    if (next == next_.end() || id.sequence > next->second) {
      const auto* const owner = state.find_by_session(id.session);
      if (owner == nullptr)
        return admission_result::gap;
      next = next_.try_emplace(id.session).first;
      next->second = std::max(next->second, owner->last_sequence + 1);
    }
    if (id.sequence != next->second)
      return id.sequence < next->second ? admission_result::duplicate : admission_result::gap;
    next->second += writes;
    return admission_result::admitted;
  }

  /// Undoes the admission of a write that Raft rejected, and of the session's later writes.
  void roll_back(const cluster::write_id& id) {
    const auto next = next_.find(id.session);
    if (next != next_.end() && id.sequence < next->second)
      next->second = id.sequence;
  }

 private:
  std::unordered_map<std::string, std::uint64_t> next_;
};

} // namespace troupe::replication
