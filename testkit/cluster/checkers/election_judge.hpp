#pragma once
#include "protocol/raft/invariants.hpp"
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <set>
#include <utility>
#include <vector>

namespace troupe {

/// Elections and votes (sections 5.2 and 5.4.1). It remembers what candidates asked and voters told, which
/// replicas may forget.
class election_judge {
 public:
  /// @param members  who votes, by each replica's log; outlives this
  election_judge(std::size_t replicas, const raft::observer& members, report_violation report)
      : last_(replicas), members_(members), report_(std::move(report)) {}

  /// A replica runs again.
  void started(const replica_view& r);
  /// It has taken a step.
  void stepped(const replica_view& r);
  /// It sends a message.
  void sent(const replica_view& r, replica_id to, const peer_message& message);

 private:
  using campaign = std::pair<replica_id, term_number>; ///< who, and in which term
  struct last_terms {
    term_number voted; ///< in which it was seen to vote for somebody else
    term_number led;
  };

  void judge_choice(const replica_view& r);
  void judge_campaign(const replica_view& r) const;
  void judge_leader(const replica_view& r);
  void judge_vote(replica_id voter, replica_id candidate, term_number term);

  std::vector<last_terms> last_; ///< by replica
  std::map<campaign, vote_request> campaigns_;
  /// Whom each replica has told to have its vote, in each term.
  std::map<std::pair<replica_id, term_number>, std::set<replica_id>> votes_;
  const raft::observer& members_;
  report_violation report_;
};

} // namespace troupe
