#pragma once
// Lets the loop go on while the disk is busy: writing and syncing have a thread of their own. While nothing
// else waits for it, it writes the snapshots that can wait.

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/runtime/surroundings.hpp"
#include "protocol/histogram.hpp"

#include <condition_variable>
#include <mutex>
#include <thread>

namespace troupe::disk {

class background_storage : public actors::storage {
 public:
  /// Who writes and syncs a batch while no snapshot is being written.
  enum class who {
    worker,      ///< always the thread in the background
    who_hands_it ///< saves a change of threads there and back, for those that have nothing better to do
  };

  /// @param log   outlives this object, and is its own from here on
  /// @param wake  called in another thread when something is done: then `deliver` has to be called in the
  ///              thread of whoever waits for it
  background_storage(disk_log& log, std::function<void()> wake, who writes = who::worker);
  ~background_storage() override { stop(); }
  background_storage(const background_storage&) = delete;
  background_storage& operator=(const background_storage&) = delete;

  raft::stored_state load() override { return log_.take_found(); }
  void apply(raft::storage_write w) override { log_.apply(w); }
  std::optional<actors::sync_end> sync(sync_hook when_done) override;

  void deliver();
  /// From now on the thread in the background writes everything: who hands it over has others to attend to.
  void leave_to_worker() {
    const std::lock_guard lock(mutex_);
    writes_ = who::worker;
  }

  /// How long each batch took. From any thread.
  histogram sync_delays() {
    const std::lock_guard lock(mutex_);
    return sync_delays_;
  }

  /// What was handed over is still stored, a snapshot that can wait is not; nobody is told any more. Why that
  /// failed; empty if it did not.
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
  sync_hook when_done_; ///< the last one: it is told of errors that come later, too
  who writes_;
  bool is_working_ = false; ///< the thread in the background
  bool ends_ = false;
  histogram sync_delays_;
  std::thread worker_;
};

} // namespace troupe::disk
