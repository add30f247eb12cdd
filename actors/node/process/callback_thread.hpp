#pragma once
// Runs the callbacks of a node's user, so that one which is slow or throws cannot disturb Raft.

#include "protocol/types.hpp"

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace troupe::actors {

/// Calls functions one at a time, in the order in which they were posted. Thread-safe.
class callback_thread {
 public:
  using job = std::function<void()>;
  static constexpr std::chrono::seconds max_follow_up_time{1};

  /// @param on_exception  called on the thread, with the message of an exception that has left a job
  explicit callback_thread(std::function<void(const std::string&)> on_exception);
  ~callback_thread() { finish(); }
  callback_thread(const callback_thread&) = delete;
  callback_thread& operator=(const callback_thread&) = delete;

  void post(job next);
  /// Runs a job on the calling thread, unless that is already in one of its jobs. It is then posted, so that
  /// a callback which starts another cannot overflow the stack. After `finish` or `detach`, it follows on the
  /// calling thread instead. A chain of such jobs is cut after `max_follow_up_time`.
  void run_or_post(job next);
  /// Waits for the jobs that have been posted, and for those that they start. Later posts are dropped.
  void finish();
  /// Like `finish`, but does not wait.
  /// @param owner  keeps this object alive; released when the last job has returned
  void detach(std::shared_ptr<void> owner);
  /// Waits until no job is left. Returns false after the timeout.
  bool await_idle(duration timeout);

  bool is_this_thread() const { return std::this_thread::get_id() == id_; }
  /// For how long the current job has been running; 0 if there is none.
  duration busy_time() const;

 private:
  class job_scope;

  /// Takes the job, unless the thread is finishing.
  bool enqueue(job& next);
  /// Returns the owner that `detach` was given.
  std::shared_ptr<void> work();
  void run(const job& next) const;

  std::function<void(const std::string&)> on_exception_;
  std::mutex mutex_;
  std::condition_variable changed_, idle_;
  std::vector<job> queue_;
  bool is_working_ = false;
  bool is_finishing_ = false;
  std::shared_ptr<void> owner_;
  std::atomic<duration> busy_since_{}; ///< on the steady clock; 0 between jobs
  std::thread thread_{[this] { work(); }};
  std::thread::id id_ = thread_.get_id();
};

} // namespace troupe::actors
