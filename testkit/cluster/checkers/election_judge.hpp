#pragma once
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <set>
#include <utility>
#include <vector>

namespace troupe {

/// Checks elections (Raft paper, sections 5.2 and 5.4.1). Keeps its own record of vote requests and votes,
/// because a faulty replica may forget them.
class election_judge {
 public:
  /// @param observer  provides each replica's configuration; must outlive the checker
  election_judge(std::size_t replicas, const raft::observer& members, report_violation report)
      : last_(replicas), members_(members), report_(std::move(report)) {}

  void started(const replica_view& r);
  void stepped(const replica_view& r);
  void sent(const replica_view& r, replica_id to, const peer_message& message);

 private:
  using campaign = std::pair<replica_id, term_number>; ///< candidate and term
  struct last_terms {
    term_number voted; ///< last term in which the replica voted for a peer
    term_number led;
  };

  void judge_choice(const replica_view& r);
  void judge_campaign(const replica_view& r) const;
  void judge_leader(const replica_view& r);
  void judge_vote(replica_id voter, replica_id candidate, term_number term);

  std::vector<last_terms> last_; ///< by replica
  std::map<campaign, vote_request> campaigns_;
  /// The candidates that were granted a vote, by voter and term.
  std::map<std::pair<replica_id, term_number>, std::set<replica_id>> votes_;
  const raft::observer& members_;
  report_violation report_;
};

} // namespace troupe
