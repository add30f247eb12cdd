#pragma once

// Monitors the disk space of this node and of the cluster. See server/docs/design/exhaustion.md.

#include "server/cluster/disk_level.hpp"
#include "server/replication/write_screen.hpp"
#include "server/router/member_table.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

namespace troupe::router {

/// The most that entries take in the log. A batch that does not fit wastes the rest of its segment, which can
/// be almost as much again.
constexpr std::uint64_t log_bytes_of(std::uint64_t payload_bytes, std::uint64_t entries = 1) {
  constexpr std::uint64_t record_bytes = 64;
  return 2 * (payload_bytes + entries * record_bytes);
}

/// What a disk has left beside the room for the next snapshot, in bytes. Negative if that does not fit.
struct disk_room {
  std::int64_t now = 0;
  /// Once that snapshot has replaced the log and the previous one. Empty if the capacity is unknown.
  std::optional<std::int64_t> after_snapshot;
  std::int64_t unreported = 0; ///< the part of the log that is estimated, and already subtracted
  bool is_snapshotting = false;
  std::int64_t snapshot_bytes = 0; ///< what has been set aside for that snapshot

  std::int64_t least() const { return std::min(now, after_snapshot.value_or(now)); }
  /// The room that is left after these entries. Their growth counts twice in `after_snapshot`, because the
  /// next snapshot stays on the disk while the one after it is written.
  disk_room after(replication::footprint entries) const;
};

/// The marks on a `disk_room`, from the highest to the lowest.
struct disk_marks {
  explicit disk_marks(std::uint64_t segment_bytes) : segment(static_cast<std::int64_t>(segment_bytes)) {}

  std::int64_t segment;
  std::int64_t low = 3 * segment;                   ///< below it, only deletions are admitted
  std::int64_t margin = 2 * segment;                ///< no other write may end below it
  std::int64_t own_entries = segment + segment / 4; ///< no deletion may end below it
  std::int64_t snapshot = segment;                  ///< what the log needs while a snapshot is written
};

class disk_monitor {
 public:
  disk_monitor(const context& node, const member_table& members) : context_(node), members_(members) {}

  /// Records a measurement of this node's disk. Returns whether the peers should learn of it before the next
  /// periodic report.
  bool on_local_space(const actors::disk_space& space);
  void on_peer_space(replica_id peer, const cluster::status_report& report);
  /// Call after applying entries.
  void on_applied(std::uint64_t payload_bytes, std::uint64_t entries);
  /// Sets the bound on the size of the next snapshot. All nodes hold the same data, so this node's bound
  /// serves for all. A FLUSHALL then counts at once.
  void set_next_snapshot_bytes(std::uint64_t bytes);

  /// Measures the disk again, and hands over leadership if its snapshot does not fit. Call once per second.
  /// @param fit  the nodes to prefer for that
  void check(const std::vector<replica_id>& fit);

  /// 0 until the log store has reported a disk.
  std::uint64_t segment_bytes() const { return segment_bytes_; }
  disk_marks marks() const { return disk_marks(segment_bytes_); }
  std::uint64_t local_available() const;
  /// The available space below which a node is `low`.
  std::uint64_t reserve() const { return next_snapshot_bytes_ + static_cast<std::uint64_t>(marks().low); }
  /// Whether the snapshot after the next one would fit even if the next one freed nothing.
  bool has_room_to_keep_log() const { return local_available() / 2 >= reserve(); }
  /// Whether space is short, and the last snapshot has yet to free the files that it replaces. They count as
  /// available, but another snapshot could not use them.
  bool is_freeing_space() const;
  /// Whether a snapshot is certain to leave this node more room.
  bool would_snapshot_make_room() const;
  /// The last entry that a reachable peer has stored, if its disk is full.
  std::optional<log_index> full_peer_index() const;

  // ---- as reported

  cluster::disk_level level_of(replica_id node) const;
  /// The best level that a majority of the voters has.
  cluster::disk_level cluster_level() const;

  // ---- for the leader. Reports alone are too slow, because clients can write a segment in a few
  // milliseconds. So these also subtract the entries since each report.

  /// Whether no reachable node would be `low` after these entries.
  bool is_ample(replication::footprint entries) const;
  /// The rooms of the reachable voters after these entries.
  std::vector<disk_room> voter_rooms(replication::footprint entries) const;
  /// The least value that a majority of the voters has or undercuts. Unreachable voters cannot be part of
  /// that majority. If too few have reported, it is the highest of their values.
  template <class Value, class Function>
  Value of_majority(const std::vector<disk_room>& rooms, const Function& value_of) const {
    std::vector<Value> values;
    values.reserve(rooms.size());
    for (const auto& room : rooms)
      values.push_back(value_of(room));
    std::ranges::sort(values);
    const auto majority = context_.state.configuration().voters.size() / 2 + 1;
    return values.empty() ? Value{} : values[std::min(majority, values.size()) - 1];
  }
  /// Whether the log itself is about to run out of space.
  bool is_full(const disk_room& room) const;

 private:
  struct measurement {
    std::uint64_t available = 0;
    std::uint64_t capacity = 0;
    log_index stored;
    std::uint64_t logged_bytes = 0; ///< `logged_bytes_` at that index
    bool is_snapshotting = false;
    bool is_current = false; ///< it had stored what this node had applied at its last check
  };

  void record(replica_id node, measurement measured);
  void measure();
  void hand_over_if_short(const std::vector<replica_id>& fit);
  void warn_if_worse_than(cluster::disk_level before);
  bool is_short(std::uint64_t available) const;
  disk_room reported_room(const measurement& known) const;
  disk_room projected_room(replica_id node, const measurement& known) const;
  cluster::disk_level level_at(const disk_room& room) const;
  bool is_reachable_voter(replica_id node) const;
  bool keeps_room(replica_id node) const;
  bool has_lost_room(replica_id node) const;
  /// The reachable voters that have room for their snapshots, unless this node has it too.
  std::vector<replica_id> substitutes() const;

  const context& context_;
  const member_table& members_;
  std::map<replica_id, measurement> measurements_;
  std::map<cluster::disk_level, instant> muted_until_; ///< the warning about each level
  std::uint64_t segment_bytes_ = 0;
  std::uint64_t next_snapshot_bytes_ = 0;
  log_index measured_snapshot_;    ///< see `actors::disk_space::snapshot`
  std::uint64_t logged_bytes_ = 0; ///< `log_bytes_of` the entries that were applied since this node started
  /// Recent values of that, by applied index. They tell how much a lagging node has yet to store.
  std::map<log_index, std::uint64_t> checkpoints_;
  std::uint64_t requested_at_bytes_ = 0;
  std::map<replica_id, int> short_checks_; ///< in a row in which the node had no room for its snapshot
  log_index applied_at_check_;
  int checks_without_leader_ = 0; ///< in a row
};

} // namespace troupe::router
