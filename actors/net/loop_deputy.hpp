#pragma once
// Lets the thread of an event loop make a blocking call without risking the loop.

#include "actors/runtime/event_loop.hpp"

#include <condition_variable>
#include <mutex>
#include <thread>

namespace troupe::net {

/// Passing a short call to another thread costs two wake-ups, but any call can stall. So the loop's thread
/// makes the call itself, and a second thread, the deputy, runs the loop only if the call lasts. Go's runtime
/// treats system calls in this way. At no time do both threads run the loop.
class loop_deputy {
 public:
  /// The deputy takes over after one to two times this. It sleeps while there are no calls.
  static constexpr std::chrono::milliseconds takeover_timeout{5};

  /// @param loop  must outlive this object
  explicit loop_deputy(actors::event_loop& loop) : loop_(loop) {}
  ~loop_deputy();
  loop_deputy(const loop_deputy&) = delete;
  loop_deputy& operator=(const loop_deputy&) = delete;

  /// Call from the loop's `before_sleep`, which the deputy calls too, but must not reach this function.
  /// @param call  must not throw, and must not use the loop or its actors
  void run_blocking(const std::function<void()>& call);

 private:
  void stand_by();
  void take_over(std::unique_lock<std::mutex>& lock);

  actors::event_loop& loop_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::uint64_t calls_ = 0;
  std::atomic<bool> is_blocked_ = false; ///< a call is in progress; changes only under the mutex
  bool is_asleep_ = false;
  bool has_loop_ = false;
  bool is_stopping_ = false;
  std::thread thread_{[this] { stand_by(); }};
};

} // namespace troupe::net
