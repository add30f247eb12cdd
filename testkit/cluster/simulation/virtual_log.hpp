#pragma once
// The log store's backend in a simulation: the volatile part of a node's storage. Writes that are
// unsynced at a crash may or may not survive.

#include "testkit/cluster/simulation/machine_storage.hpp"

#include <deque>

namespace troupe::testkit {

class machine;
class simulation;

/// Lives as long as one incarnation of the node. Uses the real on-disk log if the node has a disk.
class virtual_log final : public actors::storage {
 public:
  /// With the option `syncs_in_background`, a sync takes the storage latency, during which the log store
  /// keeps running. Otherwise it completes at once, and the machine simulates latency by suspending that
  /// actor.
  virtual_log(simulation& owner, machine& node, disk::log_identity identity)
      : sim_(owner), node_(node), identity_(std::move(identity)) {}

  raft::stored_state load() override;
  void apply(raft::storage_write write) override;
  std::optional<actors::sync_result> sync(sync_callback on_done) override;
  void stage_snapshot(raft::snapshot_part part, sync_callback on_done) override;
  actors::storage_space space() override;
  bool is_stalled() override;
  actors::room_level room() override;
  std::uint64_t used_bytes() override;
  void keep_snapshot_room(bool is_kept) override;
  void keep_catch_up_room(bool is_kept) override;

  /// Completes the background sync, if one is in progress.
  void finish_sync();
  /// Writes the batch of the background sync without syncing it. The disk must lose power next.
  void abort_sync();
  /// Finishes the sync and writes the clean-shutdown marker, unless the disk fails.
  void close();

 private:
  struct pending_sync {
    std::optional<disk::batch> batch; ///< empty without a disk
    std::size_t writes = 0;           ///< the length of the prefix of `unsynced` that it covers
    std::size_t buffered_writes = 0;  ///< the length of `unsynced` when this attempt began
  };

  std::optional<actors::sync_result> write(pending_sync& pending);
  void stall(pending_sync pending, const actors::sync_result& result);
  actors::sync_result write_part(const raft::snapshot_part& part);
  void schedule_background_work();
  void do_background_work();
  bool has_background_work() const;

  simulation& sim_;
  machine& node_;
  disk::log_identity identity_;
  std::optional<disk::disk_log> log_;
  sync_callback on_done_; ///< from the latest sync
  std::optional<pending_sync> pending_;
  std::optional<pending_sync> stalled_; ///< did not fit on the disk; the next sync retries it
  std::uint64_t sync_count_ = 0;
  raft::memory_stager stager_; ///< used without a disk
  std::deque<std::pair<raft::snapshot_part, sync_callback>> pending_parts_;
  bool is_background_work_scheduled_ = false;
};

} // namespace troupe::testkit
