#pragma once
// Tracks which program each member runs, and which of their reports an upgrade can rely on. It has no clock
// and no socket.

#include "actors/node/supervisor/admission.hpp"
#include "actors/node/supervisor/node_view.hpp"
#include "actors/node/supervisor/upgrade_planner.hpp"

#include <set>

namespace troupe::actors {

class upgrade_tracker {
 public:
  /// The references must outlive this object.
  upgrade_tracker(const node_view& node, const log_progress& log) : node_(node), log_(log) {}

  void on_started(const peer_started& peer) { starts_[peer.id] = peer; }
  void on_report(replica_id from) { lost_peers_.erase(from); }
  void on_role_changed() { planner_ = {}; }
  /// Call when the connections have changed.
  void note_lost_peers(const admission& reach);

  /// Returns the peers' programs if they differ from the last result.
  std::optional<std::vector<peer_program>> take_changed_programs();
  /// Completes this node's own report.
  member_report with_upgrade_state(member_report report) const;
  bool is_reported_by_majority(const reply_hashes& hashes) const {
    return has_majority(hashes, recent_reports(), log_.voters);
  }
  /// Returns the entry that a leader should propose now.
  std::optional<upgrade_entry> poll(instant now) {
    return planner_.poll(recent_reports(), node_.members, log_, now, has_one_program());
  }

 private:
  bool has_one_program() const;
  member_reports recent_reports() const;

  const node_view& node_;
  const log_progress& log_;
  upgrade_planner planner_;
  std::map<replica_id, peer_started> starts_; ///< the last of each peer
  std::vector<peer_program> programs_;        ///< as the applier has them
  std::set<replica_id> lost_peers_;           ///< since their last reports. Another program may run there now
};

} // namespace troupe::actors
