#pragma once
// Writes and syncs the log on a worker thread, so that the event loop does not block on the disk. The worker
// writes local snapshots when no batch is pending.

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/runtime/surroundings.hpp"
#include "protocol/histogram.hpp"

#include <condition_variable>
#include <mutex>
#include <thread>

namespace troupe::disk {

class background_storage : public actors::storage {
 public:
  /// Which thread writes and syncs a batch while no snapshot is being written.
  enum class who {
    worker,      ///< always the worker thread
    who_hands_it ///< the caller of sync(): blocks it, but saves two context switches
  };

  /// @param log   must outlive this object, which uses it exclusively
  /// @param wake  called on the worker thread when a result is ready; the owner must then call
  ///   `deliver_result` on its own thread
  background_storage(disk_log& log, std::function<void()> wake, who writes = who::worker);
  ~background_storage() override { stop(); }
  background_storage(const background_storage&) = delete;
  background_storage& operator=(const background_storage&) = delete;

  raft::stored_state load() override { return log_.take_found(); }
  void apply(raft::storage_write w) override { log_.apply(w); }
  std::optional<actors::sync_end> sync(sync_hook when_done) override;

  /// Passes the worker's result, if there is one, to the callback of the last sync().
  void deliver();
  /// Stops syncing inline, for when the calling thread can no longer afford to block.
  void leave_to_worker() {
    const std::lock_guard lock(mutex_);
    writes_ = who::worker;
  }

  /// Write and sync latency per batch. Thread-safe.
  histogram sync_delays() {
    const std::lock_guard lock(mutex_);
    return sync_delays_;
  }

  /// Writes the pending batch, abandons any pending snapshot and joins the worker. No more callbacks run.
  /// Returns the undelivered error, or an empty string.
  std::string stop();

 private:
  void work();
  void tell(actors::sync_end end);

  disk_log& log_;
  std::function<void()> wake_;
  std::mutex mutex_;
  std::condition_variable something_to_do_;
  std::optional<batch> waiting_;
  std::optional<actors::sync_end> done_;
  bool syncing_ = false;
  sync_hook when_done_; ///< from the last sync(); also receives later snapshot errors
  who writes_;
  bool is_working_ = false;
  bool ends_ = false;
  histogram sync_delays_;
  std::thread worker_;
};

} // namespace troupe::disk
