#pragma once

#include <unistd.h>

#include <semaphore>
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
  /// signals of stop_signals.hpp do the same on any thread. SIGKILL cannot, so `run` is also printed once the
  /// cluster has existed for ten seconds. Call it at most once.
  void report_crashes(std::string run);

  cluster_trace& trace;
  const std::thread::id thread = std::this_thread::get_id();
  std::string crash_text; ///< formatted in advance, because the heap may be corrupt; empty: no report
  const pid_t kernel_thread = ::gettid();

 private:
  std::binary_semaphore has_ended_{0};
  std::thread watchdog_;
};

} // namespace troupe::testkit
