#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <utility>
#include <vector>

namespace troupe {

/// Checks that replicas persist state before they send messages that depend on it (Raft paper, figure 2), and
/// that a leader with stalled storage steps down.
class storage_judge {
 public:
  /// @param stall_timeout  how long a leader waits for its own storage
  storage_judge(std::size_t replicas, duration patience, report_violation report)
      : stalls_(replicas), patience_(patience), report_(std::move(report)) {}

  /// Checks that the replica has loaded its durable state.
  void started(const replica_view& r) const;
  /// Checks for a stalled leader.
  void stepped(const replica_view& r);
  /// Checks that the vote or acknowledgement in the message is durable.
  void sent(const replica_view& r, replica_id to, const peer_message& message) const;

 private:
  /// Tracks a leader that is waiting for its own storage.
  struct stall {
    instant since = never; ///< local time of the last progress
    log_index at;          ///< last durable index
  };

  void judge_vote(const replica_view& r, replica_id to, term_number term, replica_id candidate) const;
  void judge_match(const replica_view& r, replica_id to, term_number term, log_index match) const;
  void report_promise(const replica_view& r, replica_id to, term_number term, const std::string& what) const;

  std::vector<stall> stalls_; ///< by replica
  duration patience_;
  report_violation report_;
};

} // namespace troupe
