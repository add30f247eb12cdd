#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <utility>
#include <vector>

namespace troupe {

/// Leases, and the loyalty of followers that they rest on (D 4.2.3, D 6.4.1). What a replica believes of
/// either is judged here, and never used as a measure.
class lease_judge {
 public:
  /// Until when a replica's router reads without asking raft, in true time; long ago if it does not.
  using router_lease = std::function<instant(replica_id)>;

  /// @param loyalty  for how long a follower that answers its leader elects nobody else
  lease_judge(std::size_t replicas, duration loyalty, router_lease by_router, report_violation report)
      : replicas_(replicas), loyalty_(loyalty), by_router_(std::move(by_router)), report_(std::move(report)) {
  }

  /// A replica has taken a step.
  void stepped(const replica_view& r, const raft::effects& e);
  /// It sends a message.
  void sent(const replica_view& r, replica_id to, const peer_message& message);
  /// It runs no more.
  void ended(replica_id id) { replicas_[id.value].lease_until = long_ago; }

 private:
  static constexpr instant long_ago{duration::min()};
  struct memory {
    message_number answered; ///< the newest message that it answers to a leader
    instant leader_heard;    ///< when it took that in, by its clock
    /// Until its clock shows this it has promised the leader of that term to elect nobody else.
    instant loyal_until = long_ago;
    term_number loyal_in;
    instant lease_until = long_ago; ///< in true time; of a leader that may read without a round
  };

  void note_messages(const replica_view& r, const std::vector<raft::outgoing>& messages);
  void note_loyalty(const replica_view& r, replica_id leader);
  void judge_lease(const replica_view& r);
  void judge_vote(const replica_view& r, replica_id candidate, term_number term) const;
  instant reads_until(replica_id id) const;

  std::vector<memory> replicas_;
  /// Whom a leader has told to campaign, and for which term; and whether the campaign says so. Nobody need be
  /// loyal then.
  std::map<std::pair<replica_id, term_number>, bool> called_;
  duration loyalty_;
  router_lease by_router_;
  report_violation report_;
};

} // namespace troupe
