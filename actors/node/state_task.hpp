#pragma once
// Work that the application gives to the thread of its state machine: `with_state` and `backup`. Each waits
// for its turn like a read.

#include "actors/node/types.hpp"

#include <atomic>

namespace troupe::actors {

/// Where the router sends a backup. Thread-safe.
class backup_sink {
 public:
  virtual ~backup_sink() = default;
  /// Whether it takes a further part now.
  virtual bool has_room() const = 0;
  /// Whether it wants no further part, because it has failed.
  virtual bool has_failed() const = 0;
  /// Discards all earlier parts.
  virtual void restart() = 0;
  virtual void write(std::string part) = 0;
  /// One of these two ends the backup.
  virtual void complete(log_index index) = 0;
  virtual void fail(std::string reason) = 0;
};

/// The router's thread begins a task, or Raft's thread gives it up, whichever comes first. That thread alone
/// answers the caller. So no function runs after its caller has been told of a timeout.
struct state_task {
  freshness wanted = freshness::linearizable;
  // It has either the first two, or the third.
  state_function function{};
  std::function<void(reply)> on_done{}; ///< called on the router's thread, if that has claimed the task
  std::shared_ptr<backup_sink> backup{};

  /// Returns true only once. Only that caller may use the three members above.
  bool claim() { return !is_claimed.exchange(true); }
  std::atomic<bool> is_claimed = false;
};
using state_task_ptr = std::shared_ptr<state_task>;

} // namespace troupe::actors
