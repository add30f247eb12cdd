#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <utility>

namespace troupe::testkit {

/// Checks that replicas persist state before they send messages that depend on it (Raft paper, figure 2), and
/// that a leader with stalled storage steps down.
class storage_checker {
 public:
  /// @param stall_timeout  how long a leader waits for its own storage
  storage_checker(duration stall_timeout, violation_handler report)
      : stall_timeout_(stall_timeout), report_(std::move(report)) {}

  /// Checks that the replica has loaded its durable state.
  void on_start(const replica_view& replica) const;
  /// Checks for a stalled leader.
  void on_step(const replica_view& replica);
  /// Checks that the vote or acknowledgement in the message is durable.
  void on_send(const replica_view& replica, replica_id to, const peer_message& message) const;

 private:
  /// Tracks a leader that is waiting for its own storage.
  struct stall {
    instant since = never;   ///< local time of the last progress
    log_index durable_index; ///< last durable index
  };

  void check_vote(const replica_view& replica, replica_id to, term_number term, replica_id candidate) const;
  void check_match(const replica_view& replica, replica_id to, term_number term, log_index match) const;
  void report_not_durable(const replica_view& replica, replica_id to, term_number term,
                          const std::string& claim) const;

  std::map<replica_id, stall> stalls_;
  duration stall_timeout_;
  violation_handler report_;
};

} // namespace troupe::testkit
