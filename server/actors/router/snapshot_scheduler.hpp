#pragma once

// Decides when this node takes a snapshot. See docs/decisions/0036-trials.md.

#include "server/actors/router/disk_monitor.hpp"

namespace troupe::actors {

/// The nodes take turns, so that two of three have their full speed and memory. That is best effort: a turn
/// expires, and BGSAVE, a long log and a lack of disk space override it.
class snapshot_scheduler {
 public:
  snapshot_scheduler(const router_context& context, server_state_machine& state,
                     const cluster_monitor& members, disk_monitor& disk)
      : context_(context), state_(state), members_(members), disk_(disk) {}

  /// BGSAVE.
  void request() { is_requested_ = true; }
  bool is_in_progress() const { return is_requested_ || context_.state.is_snapshotting(); }

  /// Tells the disk monitor the size of the next snapshot. Call after applying entries.
  void update_estimate() {
    disk_.set_next_snapshot_bytes(estimate_size(context_.state.keyspace().used_bytes()));
  }

  /// Begins a snapshot if one is due, or if the state has dropped the view of the current one. Call after
  /// entries and trials.
  void advance();

  /// Call when a snapshot has been loaded.
  void on_loaded();
  void on_part_written(const snapshot_written& response);

  output_queue<own_write, write_snapshot, snapshot_taken> output;

 private:
  /// The circumstances of a snapshot.
  struct attempt {
    std::uint64_t used_bytes = 0;
    bool is_tight = false; ///< it has kept almost none of the log
    instant time{};
    std::uint64_t available = 0;
  };

  void begin_if_due();
  void on_stored();
  void on_out_of_space();
  std::uint64_t estimate_size(std::uint64_t used_bytes) const;
  bool would_free_space() const;
  bool has_turn();

  const router_context& context_;
  server_state_machine& state_;
  const cluster_monitor& members_;
  disk_monitor& disk_;
  attempt last_;                   ///< the newest stored snapshot
  std::optional<attempt> current_; ///< set while a snapshot is in progress
  std::optional<attempt> failed_;  ///< set if the latest one has run out of space
  std::optional<instant> due_since_;
  std::optional<log_index> entry_requested_after_;
  bool is_requested_ = false;
};

} // namespace troupe::actors
