#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <utility>
#include <vector>

namespace troupe::testkit {

/// Checks leader leases and the leader stickiness they depend on (Raft thesis, sections 4.2.3 and 6.4.1).
/// Uses true time and observed messages instead of trusting the replicas' own bookkeeping.
/// On-demand leases depend on each `lease_promise` instead.
class lease_checker {
 public:
  /// Returns the expiry of a router's read lease in true time, or the distant past if it has none.
  using router_lease_fn = std::function<instant(replica_id)>;

  /// @param stickiness  how long a follower must withhold votes after it acknowledges its leader
  lease_checker(duration stickiness, router_lease_fn router_expiry, violation_handler report)
      : stickiness_(stickiness), router_expiry_(std::move(router_expiry)), report_(std::move(report)) {}

  void on_step(const replica_view& replica, const raft::effects& effects);
  void on_send(const replica_view& replica, replica_id to, const peer_message& message);
  /// Only for replicas without leases: a closed connection releases the promises made to that peer so far.
  void on_receive(replica_id id, const raft::received& received);
  void on_connection_closed(replica_id id, replica_id peer);
  void on_crash(replica_id id) { replicas_[id].lease_until = distant_past; }

 private:
  static constexpr instant distant_past{duration::min()};
  struct lease_state {
    message_id acknowledged;     ///< the latest leader message that the replica acknowledged
    instant last_leader_contact; ///< when that message arrived, in local time
    /// The replica has promised the leader of `sticky_term` not to vote until this local time.
    instant sticky_until = distant_past;
    term_number sticky_term;
    message_id sticky_message; ///< the latest message that the promise covers
    message_id released;       ///< the latest leader message that arrived on a connection that has closed
    std::map<replica_id, message_id> received; ///< the latest leader message, by sender
    instant lease_until = distant_past;        ///< in true time; leaders only
    /// The end of the latest `lease_promise` in local time, and its term. A closed connection releases none.
    instant promised_until = distant_past;
    term_number promised_term;
  };

  void record_messages(const replica_view& replica, const std::vector<raft::outgoing>& messages);
  void record_stickiness(const replica_view& replica, replica_id leader);
  void check_lease(const replica_view& replica);
  void check_vote(const replica_view& replica, replica_id candidate, term_number term);
  void check_promise(const replica_view& replica, replica_id candidate, term_number term);
  bool is_transferee(replica_id candidate, term_number term) const;

  std::map<replica_id, lease_state> replicas_;
  /// The recipients of TimeoutNow, with their campaign term. True once the vote request carries the transfer
  /// flag, which overrides stickiness.
  std::map<std::pair<replica_id, term_number>, bool> transferees_;
  duration stickiness_;
  router_lease_fn router_expiry_;
  violation_handler report_;
};

} // namespace troupe::testkit
