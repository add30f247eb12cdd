#pragma once
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <utility>

namespace troupe {

/// Commits (sections 5.3 and 5.4.2): what a leader may commit, and what others may be told of it.
class commit_judge {
 public:
  /// Whether a replica's storage holds this entry.
  using entry_lookup = std::function<bool(replica_id, log_index, term_number)>;

  /// @param committed  up to where entries were committed before the start
  /// @param members    who votes, by each replica's log; outlives this
  commit_judge(log_index committed, const raft::observer& members, entry_lookup holds,
               report_violation report)
      : committed_(committed), members_(members), holds_(std::move(holds)), report_(std::move(report)) {}

  /// A replica has taken a step.
  void stepped(const replica_view& r, const raft::effects& e);
  /// It sends a message.
  void sent(const replica_view& r, replica_id to, const peer_message& message) const;

 private:
  log_index committed_; ///< by anybody
  const raft::observer& members_;
  entry_lookup holds_;
  report_violation report_;
};

} // namespace troupe
