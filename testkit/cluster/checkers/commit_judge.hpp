#pragma once
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <utility>

namespace troupe {

/// Checks which entries a leader commits and which commit indexes replicas advertise (Raft paper, sections
/// 5.3 and 5.4.2).
class commit_judge {
 public:
  /// Whether a replica's storage holds this entry.
  using entry_lookup = std::function<bool(replica_id, log_index, term_number)>;

  /// @param committed  the commit index at the start
  /// @param observer  provides each replica's configuration; must outlive the checker
  commit_judge(log_index committed, const raft::observer& members, entry_lookup holds,
               report_violation report)
      : committed_(committed), members_(members), holds_(std::move(holds)), report_(std::move(report)) {}

  void stepped(const replica_view& r, const raft::effects& e);
  void sent(const replica_view& r, replica_id to, const peer_message& message) const;

 private:
  log_index committed_; ///< highest commit index on any replica
  const raft::observer& members_;
  entry_lookup holds_;
  report_violation report_;
};

} // namespace troupe
