#pragma once
// Does the log's file I/O on two threads, so that the event loop does not block on the disk. One writes and
// syncs batches, and removes compacted segments in between. The other compresses and writes local snapshots.

#include "actors/disk/disk_log.hpp"
#include "actors/disk/storage.hpp"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

namespace troupe::disk {

class background_storage : public actors::storage {
 public:
  /// Which thread writes and syncs a batch while the worker is idle.
  enum class sync_mode {
    worker, ///< always the worker thread
    caller  ///< the caller of sync(): blocks it, but saves two context switches
  };

  /// @param log   must outlive this object, which uses it exclusively
  /// @param wake  called on the worker thread when a result is ready; the owner must then call
  ///   `deliver_result` on its own thread
  background_storage(disk_log& log, std::function<void()> wake, sync_mode mode = sync_mode::worker);
  ~background_storage() override { stop(); }
  background_storage(const background_storage&) = delete;
  background_storage& operator=(const background_storage&) = delete;

  raft::stored_state load() override { return log_.take_recovered_state(); }
  void apply(raft::storage_write write) override { log_.apply(std::move(write)); }
  std::optional<actors::sync_result> sync(sync_callback on_done) override;
  void stage_snapshot(raft::snapshot_part part, sync_callback on_done) override;
  actors::storage_space space() override { return {log_.available_bytes(), log_.segment_bytes()}; }

  /// Passes the worker's result, if there is one, to the callback of the last sync().
  void deliver_result();
  /// Stops syncing inline, for when the calling thread can no longer afford to block. Thread-safe.
  void disable_inline_sync() {
    const std::lock_guard lock(mutex_);
    mode_ = sync_mode::worker;
  }

  /// Writes the pending batch, abandons any unfinished snapshot and joins the threads. No more callbacks run.
  /// Returns the undelivered error, or an empty string. A full disk is not an error.
  std::string stop();

 private:
  batch next_batch();
  void run_worker();
  void run_stager();
  void post_result(actors::sync_result result);

  disk_log& log_;
  std::function<void()> wake_;
  std::mutex mutex_;
  std::condition_variable work_available_, part_available_;
  std::optional<batch> pending_batch_;
  std::optional<batch> stalled_batch_; ///< did not fit on the disk; the next sync retries it
  std::optional<actors::sync_result> result_;
  bool syncing_ = false;
  sync_callback on_done_; ///< from the last sync(); also receives later errors in removing segments
  std::deque<std::pair<raft::snapshot_part, sync_callback>> pending_parts_;
  sync_mode mode_;
  bool is_worker_busy_ = false;
  bool stopping_ = false;
  std::thread worker_, stager_;
};

} // namespace troupe::disk
