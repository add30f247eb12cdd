#pragma once
#include "actors/replica.hpp"
#include "protocol/ports.hpp"
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <utility>
#include <vector>

namespace troupe::testkit {

/// Checks that replicas do not lose client requests, reply too often or redirect too early.
class request_checker {
 public:
  /// @param raft_checker  provides the leader of each term; must outlive the checker
  request_checker(std::size_t replicas, const raft::invariant_checker& raft_checker, violation_handler report)
      : incarnations_(replicas), raft_checker_(raft_checker), report_(std::move(report)) {}

  /// Resets the counters: a new incarnation knows no requests.
  void on_start(const replica_view& replica) { incarnations_[replica.id.value] = {replica.core.term(), {}}; }
  void on_receive(replica_id receiver, const inbound_message& message);
  void on_reply(const replica_view& replica, const client_reply& reply);
  /// Checks that the mailboxes stay bounded.
  void check_mailboxes(replica_id id, const actors::mailbox_depths& queues) const;
  /// Checks for leaked requests. Precondition: the replica's actors are idle.
  void check_idle(replica_id id, const actors::router& router) const;

 private:
  /// Counters for one request in one incarnation.
  struct request_counts {
    std::size_t deliveries = 0;
    std::size_t replies = 0;
  };
  struct incarnation {
    term_number first_term;
    std::map<request_id, request_counts> requests;
  };

  bool may_still_commit(const replica_view& replica, const request_id& write) const;

  std::vector<incarnation> incarnations_; ///< the latest of each replica
  const raft::invariant_checker& raft_checker_;
  violation_handler report_;
};

} // namespace troupe::testkit
