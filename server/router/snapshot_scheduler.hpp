#pragma once

// Decides when this node takes a snapshot, and writes it in steps. See server/docs/design/storage.md.

#include "server/replication/write_forwarder.hpp"
#include "server/router/monitoring/cluster_monitor.hpp"
#include "server/router/monitoring/disk_monitor.hpp"

namespace troupe::router {

/// The nodes take turns, so that two of three have their full speed and memory. That is best effort: a turn
/// expires, and BGSAVE, a long log and a lack of disk space override it.
class snapshot_scheduler {
 public:
  snapshot_scheduler(const context& node, state_machine& state, replication::write_forwarder& writes,
                     member_table& members, cluster_monitor& monitor, disk_monitor& disk)
      : context_(node), state_(state), writes_(writes), members_(members), monitor_(monitor), disk_(disk) {}

  /// Takes a snapshot without waiting for this node's turn, as BGSAVE asks.
  /// @param number  that of a client's `snapshot_request`
  void request(std::uint64_t number = 0) {
    last_request_ = std::max(last_request_, number);
    is_requested_ = true;
    update();
  }

  /// Begins a snapshot at once, also during a replay. Precondition: none is in progress, and entries have
  /// been applied since the last one.
  void begin();

  /// Tells the monitors the size of the data, and of the next snapshot. Call after applying entries.
  void update_estimate();

  /// Adds the time that applying entries has taken. A restart would take as long to apply them again.
  void add_replay_time(duration time) { replay_time_ += time; }
  /// Whether the entries have outrun the snapshot or the checksum in progress.
  bool is_behind() const;
  /// Whether bulk writes should wait for that. They do not once it hangs, so that they time out as others do.
  bool holds_up_writes() const;
  /// Returns whether the snapshot or the checksum has gained on the writes by this much work, has caught up
  /// with them, or has only just fallen behind. If so, the count starts anew. Waiting for the disk or a
  /// processor gains nothing, nor does work that new writes cancel.
  bool take_gain(duration work);
  /// Records whether bulk writes, on any node, currently wait for this node's progress.
  void set_paces_writes(bool paces_writes) { paces_writes_ = paces_writes; }
  /// Whether entries must wait for the snapshot or the checksum in progress. That is the last resort.
  bool pauses_applying() const;

  /// Begins a snapshot if one is due, or if the state has dropped the view of the current one. Call when the
  /// keys, the disk space, the leader or a peer's status have changed, and once per second.
  void update();
  /// Does the steps that a batch of entries has made due, but for no longer than a multiple of its own time.
  /// So a small request does not wait for what a bulk job has left undone.
  void write_overdue_parts(duration apply_time);
  /// Writes or hashes for about half a millisecond. Returns false if there is nothing to do.
  bool step();

  /// Call when a snapshot has been loaded.
  void on_loaded();
  void on_part_written(const actors::snapshot_written& response);

 private:
  /// The circumstances of a snapshot.
  struct attempt {
    std::uint64_t used_bytes = 0; ///< of `last_`: the most since it began
    bool is_tight = false;        ///< it has kept none of the log
    instant time{};
    std::uint64_t available = 0;
    duration replay_time{0};   ///< of the entries that it covers
    duration work_time{0};     ///< spent writing it
    std::uint64_t request = 0; ///< `last_request_` when it began
  };

  void begin_if_due();
  void write_step();
  void hash_step();
  void finish_step(duration time, bool was_behind);
  void on_stored();
  void on_failed();
  bool has_shrunk_since(const attempt& earlier) const;
  bool would_free_space() const;
  bool would_help_full_peer() const;
  duration max_replay_time() const;
  bool is_starved() const;
  bool has_turn();

  const context& context_;
  state_machine& state_;
  replication::write_forwarder& writes_;
  member_table& members_;
  cluster_monitor& monitor_;
  disk_monitor& disk_;
  attempt last_;                   ///< the newest stored snapshot
  std::optional<attempt> current_; ///< set while a snapshot is in progress
  std::optional<attempt> failed_;  ///< set if the latest one has run out of space, or is invalid
  duration replay_time_{0};        ///< of the entries since `last_`
  std::optional<instant> due_since_;
  instant last_step_at_;
  std::uint64_t overdue_bytes_ = 0; ///< after that step
  duration gain_{0};                ///< see `take_gain`
  std::optional<log_index> entry_requested_after_;
  std::uint64_t last_request_ = 0;
  bool is_requested_ = false;
  bool paces_writes_ = false;
};

} // namespace troupe::router
