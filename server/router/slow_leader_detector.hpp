#pragma once
// Notices that this node leads and applies too slowly. See server/docs/design/leadership.md#a-slow-leader.

#include "server/router/flow_control.hpp"

namespace troupe::router {

/// Decides when a leader should hand over because it applies entries too slowly. The reads and scripts of all
/// nodes wait until the leader has applied the earlier entries, so it cannot lag as a follower can.
class slow_leader_detector {
 public:
  slow_leader_detector(const context& node, member_table& members, const snapshot_scheduler& snapshots,
                       const flow_control& flow)
      : context_(node), members_(members), snapshots_(snapshots), flow_(flow) {}

  /// Returns whether `is_slow` has changed. Call at the end of each step.
  bool update(instant step_began_at);
  bool is_slow() const { return is_slow_; }
  /// Tells the peers if this node loses its leadership after it has been slow, so that they pass it over.
  /// Call before the context gets the new role.
  void before_role_change(replica_id new_leader);

 private:
  /// Describes the committed entries that this leader has not applied.
  struct backlog {
    instant since;
    log_index applied_by_peer{};
    instant peer_ahead_since{}; ///< when this node learned of `applied_by_peer`, if it has not reached that
  };

  void on_slow();
  void track_backlog();
  bool is_backlog_overdue() const;

  const context& context_;
  member_table& members_;
  const snapshot_scheduler& snapshots_;
  const flow_control& flow_;
  std::optional<backlog> backlog_;
  instant blamed_until_; ///< a transfer stops the writes, so a slow leader can catch up before it ends
  instant excused_until_;
  term_number logged_term_;
  bool is_slow_ = false;
};

} // namespace troupe::router
