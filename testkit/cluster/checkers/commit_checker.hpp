#pragma once
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <utility>

namespace troupe::testkit {

/// Checks which entries a leader commits and which commit indexes replicas advertise (Raft paper, sections
/// 5.3 and 5.4.2).
class commit_checker {
 public:
  /// Whether a replica's storage holds this entry.
  using entry_lookup = std::function<bool(replica_id, log_index, term_number)>;

  /// @param committed  the commit index at the start
  /// @param raft_checker  provides each replica's configuration; must outlive the checker
  commit_checker(log_index committed, const raft::invariant_checker& raft_checker, entry_lookup has_entry,
                 violation_handler report)
      : committed_(committed), raft_checker_(raft_checker), has_entry_(std::move(has_entry)),
        report_(std::move(report)) {}

  void on_step(const replica_view& replica, const raft::effects& effects);
  void on_send(const replica_view& replica, replica_id to, const peer_message& message) const;

 private:
  log_index committed_; ///< highest commit index on any replica
  const raft::invariant_checker& raft_checker_;
  entry_lookup has_entry_;
  violation_handler report_;
};

} // namespace troupe::testkit
