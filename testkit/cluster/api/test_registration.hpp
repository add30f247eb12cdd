#pragma once

#include <unistd.h>

#include <ctime>
#include <memory>
#include <string>
#include <thread>

namespace troupe::testkit {

class cluster_trace;

/// Lets the failures of a test find a cluster while it exists: failed checks, crashes and hangs.
class test_registration {
 public:
  explicit test_registration(cluster_trace& owner);
  ~test_registration();
  test_registration(const test_registration&) = delete;
  test_registration& operator=(const test_registration&) = delete;

  /// From now on, a fatal signal or a sanitizer's error on this thread prints the state machine's command and
  /// `run` to standard error, and completes the trace. The signal then goes to its previous handler. The
  /// signals of stop_signals.hpp do the same on any thread. SIGKILL cannot, so `run` is also printed once
  /// this thread has used ten more seconds of CPU time, unless SIGURG has a handler. Call it at most once.
  void report_crashes(std::string run);

  cluster_trace& trace;
  const std::thread::id thread = std::this_thread::get_id();
  std::string crash_text; ///< formatted in advance, because the heap may be corrupt; empty: no report
  const pid_t kernel_thread = ::gettid();

 private:
  void start_hang_timer();
  void stop_hang_timer();

  const pid_t process_ = ::getpid();
  timer_t hang_timer_{};
  std::unique_ptr<std::string> hang_text_; ///< what that timer prints; null if there is no timer
};

} // namespace troupe::testkit
