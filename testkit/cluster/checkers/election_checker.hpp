#pragma once
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <set>
#include <utility>

namespace troupe::testkit {

/// Checks elections (Raft paper, sections 5.2 and 5.4.1). Keeps its own record of vote requests and votes,
/// because a faulty replica may forget them.
class election_checker {
 public:
  /// @param raft_checker  provides each replica's configuration; must outlive the checker
  election_checker(const raft::invariant_checker& raft_checker, violation_handler report)
      : raft_checker_(raft_checker), report_(std::move(report)) {}

  void on_start(const replica_view& replica);
  void on_step(const replica_view& replica);
  void on_send(const replica_view& replica, replica_id to, const peer_message& message);

 private:
  using campaign = std::pair<replica_id, term_number>; ///< candidate and term
  struct last_terms {
    term_number voted; ///< last term in which the replica voted for a peer
    term_number led;
  };

  void check_election_restriction(const replica_view& replica);
  void check_campaign(const replica_view& replica) const;
  void check_leader(const replica_view& replica);
  void check_vote(replica_id voter, replica_id candidate, term_number term);

  std::map<replica_id, last_terms> last_;
  std::map<campaign, vote_request> campaigns_;
  /// The candidates that were granted a vote, by voter and term.
  std::map<std::pair<replica_id, term_number>, std::set<replica_id>> votes_;
  const raft::invariant_checker& raft_checker_;
  violation_handler report_;
};

} // namespace troupe::testkit
