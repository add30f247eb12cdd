#pragma once
#include "actors/replica.hpp"
#include "protocol/ports.hpp"
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <utility>
#include <vector>

namespace troupe {

/// Clients' requests: a replica forgets none that it took in, and answers none too often or too early.
class request_judge {
 public:
  /// @param leaders  who led each term; outlives this
  request_judge(std::size_t replicas, const raft::observer& leaders, report_violation report)
      : lives_(replicas), leaders_(leaders), report_(std::move(report)) {}

  /// A replica runs again, and knows no request.
  void started(const replica_view& r) { lives_[r.id.value] = {r.core.term(), {}}; }
  /// It takes in a message.
  void arrived(replica_id at, const heard& message);
  /// It answers a client.
  void answered(const replica_view& r, const client_reply& reply);
  /// Its actors have work to do.
  void judge_queues(replica_id id, const actors::mailbox_depths& queues) const;
  /// They have none.
  void judge_rest(replica_id id, const actors::router& router) const;

 private:
  /// What passed between one request and one life of a replica.
  struct exchange {
    std::size_t arrived = 0;
    std::size_t answers = 0;
  };
  struct life {
    term_number first_term;
    std::map<request_id, exchange> exchanges;
  };

  bool may_still_commit(const replica_view& r, const request_id& write) const;

  std::vector<life> lives_; ///< the last one of each replica
  const raft::observer& leaders_;
  report_violation report_;
};

} // namespace troupe
