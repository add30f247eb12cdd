#pragma once
// Decides which members a node's bulk writes wait for. See server/docs/design/writes.md.

#include "server/cluster/member_condition.hpp"
#include "server/cluster/messages.hpp"
#include "server/replication/recent_minimum.hpp"

#include <deque>
#include <map>
#include <optional>

namespace troupe::replication {

/// Finds the index that all *pacing* members have applied, from their reports.
///
/// Every member that serves clients paces, so that none of them gets a backlog. But a faulty one must not
/// slow the job down for long. Lag cannot tell the two apart: whichever member is the slowest has the whole
/// window queued, even if it is only a little slower. What differs is for how long the others are idle
/// meanwhile. So a member runs into debt while the job waits for it alone, and pays that off while the job
/// does not. If it takes more than half of the time, its debt grows until it is left out. It returns when it
/// has caught up. The leader is never left out for slowness, because all reads and scripts would wait for its
/// backlog.
class pace_tracker {
 public:
  using pace_rule = cluster::member_condition::pace_rule;

  /// @param max_wait  for how long a member may be silent, and how much debt it may have
  pace_tracker(replica_id self, duration max_wait) : self_(self), max_wait_(max_wait), slowest_(self) {}

  /// Sets the members whose progress can be known, including this node.
  void set_members(const std::map<replica_id, pace_rule>& rules);
  /// @param leader  `no_replica` if none is known
  void set_leader(replica_id leader) { leader_ = leader; }
  /// Records this node's applied index, while the members are being asked.
  void on_applied(log_index index, instant now);
  /// Call when all peers have been sent a `progress_request`.
  void on_asked(instant now);
  void on_report(replica_id from, const cluster::progress_report& report, instant now);
  void on_round_trip(replica_id peer, duration time, instant now);
  /// Records whether clients wait, although this node has applied nearly all of their writes.
  void set_held_up(bool is_held_up, instant now);
  /// Brings the results below up to date. Call after the events above, and several times within `max_wait`.
  void update(instant now);

  /// The index that all pacing members have applied, apart from what is on its way to distant ones.
  log_index applied_everywhere() const { return applied_everywhere_; }
  /// The member that determines it.
  replica_id slowest() const { return slowest_; }
  /// Whether the member is left out for its slowness, or would be if it did not lead, and has not caught up.
  bool is_too_slow(replica_id id) const { return members_.at(id).is_too_slow; }

 private:
  enum class standing : unsigned char { pacing, slow, absent };
  struct member {
    pace_rule rule = pace_rule::never;
    pace_tracker::standing standing = standing::pacing;
    cluster::progress_report report;
    recent_minimum round_trip;
    instant unanswered_since = never;
    instant excused_until; ///< by its snapshot; see `router::flow_control::own_progress`
    duration debt{0};
    log_index progress;     ///< as of the last `update`, with the allowance for its distance
    bool is_behind = false; ///< likewise: it has not applied what the job waits for
    bool is_too_slow = false;
  };

  static duration allowed_delay(const member& node);
  log_index applied_at(instant time) const;
  void charge_debts(instant now);
  standing next_standing(member& node, instant now) const;
  bool has_caught_up(const member& node, instant now) const;
  void find_slowest(instant now);

  replica_id self_;
  replica_id leader_ = no_replica;
  duration max_wait_;
  std::map<replica_id, member> members_;
  std::deque<std::pair<instant, log_index>> history_; ///< when this node has applied what; recent only
  std::optional<log_index> awaited_;                  ///< set while the job is held up
  instant charged_at_;
  log_index applied_everywhere_;
  replica_id slowest_;
};

} // namespace troupe::replication
