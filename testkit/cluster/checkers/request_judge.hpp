#pragma once
#include "actors/replica.hpp"
#include "protocol/ports.hpp"
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <utility>
#include <vector>

namespace troupe {

/// Checks that replicas do not lose client requests, reply too often or redirect too early.
class request_judge {
 public:
  /// @param observer  provides the leader of each term; must outlive the checker
  request_judge(std::size_t replicas, const raft::observer& leaders, report_violation report)
      : lives_(replicas), leaders_(leaders), report_(std::move(report)) {}

  /// Resets the counters: a new incarnation knows no requests.
  void started(const replica_view& r) { lives_[r.id.value] = {r.core.term(), {}}; }
  void arrived(replica_id at, const heard& message);
  void answered(const replica_view& r, const client_reply& reply);
  /// Checks that the mailboxes stay bounded.
  void judge_queues(replica_id id, const actors::mailbox_depths& queues) const;
  /// Checks for leaked requests. Precondition: the replica's actors are idle.
  void judge_rest(replica_id id, const actors::router& router) const;

 private:
  /// Counters for one request in one incarnation.
  struct exchange {
    std::size_t arrived = 0;
    std::size_t answers = 0;
  };
  struct life {
    term_number first_term;
    std::map<request_id, exchange> exchanges;
  };

  bool may_still_commit(const replica_view& r, const request_id& write) const;

  std::vector<life> lives_; ///< the latest of each replica
  const raft::observer& leaders_;
  report_violation report_;
};

} // namespace troupe
