#pragma once
// Does the log's file I/O on two threads, so that the event loop does not block on the disk. One writes and
// syncs batches, and removes compacted segments in between. The other compresses and writes local snapshots.

#include "actors/disk/disk_log.hpp"
#include "actors/disk/storage.hpp"

#include <condition_variable>
#include <deque>
#include <expected>
#include <mutex>
#include <thread>
#include <tuple>
#include <vector>

namespace troupe::disk {

class background_storage : public actors::storage {
 public:
  enum class sync_mode {
    worker,  ///< the worker thread writes every batch
    adaptive ///< a batch that should be quick waits for `run_quick_sync`, which saves two thread switches
  };
  /// Runs its argument before it returns. Other threads may use the storage meanwhile.
  using blocking_runner = std::function<void(const std::function<void()>&)>;
  /// A batch should be quick if it is small, and the last one took less than this.
  static constexpr std::chrono::milliseconds max_quick_sync{1};
  /// With a server's 50 clients, larger limits on a quick batch were up to 12 % slower.
  static constexpr std::size_t default_max_quick_bytes = 4 << 10;
  /// The worker writes a marker that the log has deferred once no batch has followed for this long.
  static constexpr std::chrono::milliseconds marker_delay{5};

  /// @param log   must outlive this object, which uses it exclusively
  /// @param wake  called on the worker thread when a result is ready; the owner must then call
  ///   `deliver_result` on its own thread
  background_storage(disk_log& log, std::function<void()> wake, sync_mode mode = sync_mode::worker,
                     std::size_t max_quick_bytes = default_max_quick_bytes);
  ~background_storage() override { std::ignore = stop(); }
  background_storage(const background_storage&) = delete;
  background_storage& operator=(const background_storage&) = delete;

  raft::stored_state load() override { return log_.take_recovered_state(); }
  void apply(raft::storage_write write) override { log_.apply(std::move(write)); }
  std::optional<actors::sync_result> sync(sync_callback on_done) override;
  void stage_snapshot(raft::snapshot_part part, sync_callback on_done) override;
  actors::storage_space space() override { return log_.space(); }
  bool is_stalled() override { return log_.is_stalled(); }
  actors::room_level room() override { return log_.room(); }
  std::uint64_t used_bytes() override { return log_.used_bytes(); }
  void keep_snapshot_room(bool is_kept) override { log_.keep_snapshot_room(is_kept); }
  void keep_catch_up_room(bool is_kept) override { log_.keep_catch_up_room(is_kept); }

  /// Lets the worker write a small file beside the log. The next batch waits for that, so a disk that hangs
  /// in the job shows as a sync that does not end. Thread-safe.
  /// @param job  must not throw
  void run_before_next_batch(std::function<void()> job);
  /// Runs a job on the thread of the snapshots, where it delays no batch. `stop` discards it. Thread-safe.
  /// @param job  must not throw
  void run_beside_batches(std::function<void()> job);

  /// Passes the worker's result, if there is one, to the callback of the last sync().
  void deliver_result();
  /// Writes the batch that `sync` has left for this function, if any, and delivers its result. In adaptive
  /// mode, the thread of `sync` must call it whenever it is idle.
  void run_quick_sync(const blocking_runner& run_blocking);

  /// Finishes the pending jobs and the batch, abandons any unfinished snapshot and joins the threads. No more
  /// callbacks run. Fails with an error that it has not delivered. A full disk is not an error.
  std::expected<void, std::string> stop();

 private:
  batch next_batch();
  bool should_be_quick(const batch& pending) const;
  actors::sync_result write(batch pending);
  void await_work(std::unique_lock<std::mutex>& lock);
  void run_worker();
  void run_stager();
  void post_result(actors::sync_result result);

  disk_log& log_;
  std::function<void()> wake_;
  std::mutex mutex_;
  std::condition_variable work_available_, part_available_;
  std::optional<batch> quick_batch_;   ///< for `run_quick_sync`; belongs to the thread of `sync`
  std::optional<batch> pending_batch_; ///< for the worker
  std::optional<batch> stalled_batch_; ///< did not fit on the disk; the next sync retries it
  std::vector<std::function<void()>> pending_jobs_, side_jobs_;
  std::optional<actors::sync_result> result_;
  bool syncing_ = false;
  sync_callback on_done_; ///< from the last sync(); also receives later errors in removing segments
  std::deque<std::pair<raft::snapshot_part, sync_callback>> pending_parts_;
  sync_mode mode_;
  std::size_t max_quick_bytes_;
  std::optional<std::chrono::steady_clock::time_point> marker_due_at_;
  bool is_marker_awaited_ = false; ///< the worker will wake by itself
  bool was_quick_ = true;          ///< the last batch that had records
  bool is_writing_ = false;        ///< the worker or `run_quick_sync` uses the log's files
  bool stopping_ = false;
  std::thread worker_, stager_;
};

} // namespace troupe::disk
