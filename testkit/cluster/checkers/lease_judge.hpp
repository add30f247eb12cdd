#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <map>
#include <utility>
#include <vector>

namespace troupe {

/// Checks leader leases and the leader stickiness they depend on (Raft thesis, sections 4.2.3 and 6.4.1).
/// Uses true time and observed messages instead of trusting the replicas' own bookkeeping.
class lease_judge {
 public:
  /// Returns the expiry of a router's read lease in true time, or the distant past if it has none.
  using router_lease = std::function<instant(replica_id)>;

  /// @param stickiness  how long a follower must withhold votes after it acknowledges its leader
  lease_judge(std::size_t replicas, duration loyalty, router_lease by_router, report_violation report)
      : replicas_(replicas), loyalty_(loyalty), by_router_(std::move(by_router)), report_(std::move(report)) {
  }

  void stepped(const replica_view& r, const raft::effects& e);
  void sent(const replica_view& r, replica_id to, const peer_message& message);
  void ended(replica_id id) { replicas_[id.value].lease_until = long_ago; }

 private:
  static constexpr instant long_ago{duration::min()};
  struct memory {
    message_number answered; ///< the latest leader message that the replica acknowledged
    instant leader_heard;    ///< when that message arrived, in local time
    /// The replica has promised the leader of `sticky_term` not to vote until this local time.
    instant loyal_until = long_ago;
    term_number loyal_in;
    instant lease_until = long_ago; ///< in true time; leaders only
  };

  void note_messages(const replica_view& r, const std::vector<raft::outgoing>& messages);
  void note_loyalty(const replica_view& r, replica_id leader);
  void judge_lease(const replica_view& r);
  void judge_vote(const replica_view& r, replica_id candidate, term_number term) const;
  instant reads_until(replica_id id) const;

  std::vector<memory> replicas_;
  /// The recipients of TimeoutNow, with their campaign term. True once the vote request carries the transfer
  /// flag, which overrides stickiness.
  std::map<std::pair<replica_id, term_number>, bool> called_;
  duration loyalty_;
  router_lease by_router_;
  report_violation report_;
};

} // namespace troupe
