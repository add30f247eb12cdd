#pragma once

// Decides on the leader which writes fit on the disks. See server/docs/design/exhaustion.md.

#include "server/router/monitoring/disk_monitor.hpp"

namespace troupe::router {

/// Keeps the room for the next snapshot on a majority, so that the log can always be compacted
/// (server/docs/design/exhaustion.md). Only deletions and the cluster's own entries may use the margin above
/// that room. When the margin runs out, they wait for the snapshot.
///
/// A write has a sequence number by now, so a refused one is replaced with its error. Most are refused before
/// they get one, by their own node.
class disk_admission {
 public:
  disk_admission(const context& node, const disk_monitor& disk) : context_(node), disk_(disk) {}

  void on_leader_changed() { waiting_since_.reset(); }
  /// See `replication::write_screen`.
  replication::verdict screen(replication::candidate& entry, replication::footprint unapplied);
  /// Puts the result of a trial into the entry, if it fits the disks. Otherwise
  /// returns false, and the entry must be screened again: it is now an error, or waits.
  /// @param growth  what the trial has added to the next snapshot
  bool accept_trial(replication::candidate& entry, raft::entry_data tried, std::uint64_t growth,
                    replication::footprint unapplied);

 private:
  /// What an entry that may use the margin does to a node, from the best to the worst.
  enum class outcome {
    fits,
    waits,       ///< for the node's snapshot, or its report
    spends_room, ///< no snapshot will help before data is deleted
    too_large,   ///< for the margin
    fills_disk
  };

  void screen_growth(replication::candidate& entry, std::uint64_t unapplied_bytes) const;
  outcome screen_log_bytes(replication::candidate& entry, std::uint64_t unapplied_bytes);
  bool is_large(std::uint64_t bytes) const { return bytes > disk_.segment_bytes() / 2; }
  bool admits_new_data(replication::footprint unapplied, replication::footprint size) const;
  bool admits_result(const raft::entry_data& tried, replication::footprint unapplied,
                     replication::footprint size) const;
  outcome check_log_room(std::uint64_t unapplied_bytes, std::uint64_t bytes);
  outcome outcome_for_voters(const std::vector<disk_room>& rooms, std::uint64_t bytes, bool may_wait) const;
  outcome outcome_for_node(const disk_room& room, std::uint64_t bytes, bool may_wait) const;
  bool will_snapshot_help(const disk_room& room, std::uint64_t bytes) const;

  const context& context_;
  const disk_monitor& disk_;
  std::optional<instant> waiting_since_; ///< set until an entry has no reason to wait
};

} // namespace troupe::router
