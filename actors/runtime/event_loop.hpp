#pragma once
// A single-threaded loop that runs actors, their timers and Asio handlers (sockets, signals, posted work).

#include "actors/runtime/asio.hpp"
#include "actors/runtime/loop_scheduler.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

#include <atomic>
#include <functional>
#include <optional>
#include <string>

namespace troupe::actors {

/// How another thread ends the sleep of an event loop.
enum class wake_mode {
  /// Writes to a descriptor. The waker takes no lock that the loop needs, which suits a loop that is kept
  /// busy.
  descriptor,
  /// Uses `asio::post`, which needs fewer system calls. A loop without sockets then sleeps on a futex.
  post
};

class event_loop {
 public:
  /// @param max_events  I/O events to handle before the actors run again; each extra poll costs a system call
  /// @throws std::system_error if the process has no file descriptor left
  explicit event_loop(loop_scheduler& actors, std::size_t max_events = 1'000,
                      wake_mode mode = wake_mode::descriptor);
  /// Clears the wake-up callback, because the actors outlive the loop.
  ~event_loop() {
    actors_.enable_cross_thread_sends([] {});
  }
  event_loop(const event_loop&) = delete;
  event_loop& operator=(const event_loop&) = delete;

  asio::io_context& io() { return io_; }

  /// Passes the message of an exception that leaves a handler to this function, and goes on with the loop. By
  /// default, the exception leaves `run`.
  void on_exception(std::function<void(const std::string&)> report) { report_ = std::move(report); }

  /// Makes the calling thread the one that runs the actors. Other threads may send them messages.
  void bind_to_this_thread();

  /// Runs until `stop`, on the thread that the loop is bound to.
  /// @param before_sleep  called when all actors are idle, and regularly while they are not; returns the
  /// deadline for its next call
  void run(std::function<instant()> before_sleep = [] { return never; });
  /// For an actor that is in the middle of a long message: handles the ready events and timers, and runs the
  /// other actors, without blocking. Returns false after `stop`.
  bool run_nested();
  /// For a thread that stands in while `run` is blocked in `before_sleep`: runs the loop until `stop`, or
  /// until the condition is false after a `wake`.
  void run_while(const std::function<bool()>& condition);
  /// Ends the current sleep. Thread-safe.
  void wake();
  /// Makes `run` return. Thread-safe. Call at most once.
  void stop();

 private:
  void run_once();
  void run_once_and_report();
  /// Returns the deadline of `before_sleep_`.
  instant run_actors();
  void wait(instant deadline);
  void await_wake_up();

  loop_scheduler& actors_;
  std::size_t max_events_;
  std::function<instant()> before_sleep_;
  std::function<void(const std::string&)> report_;
  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  std::optional<asio::posix::stream_descriptor> wake_ups_; ///< an eventfd, for `wake_mode::descriptor`
  std::uint64_t wake_up_count_ = 0;                        ///< only a buffer
  std::atomic<bool> stopped_{false};
};

} // namespace troupe::actors
