#pragma once
// The last resort against a script that cannot be aborted.

#include "server/resp/running_script.hpp"

#include <condition_variable>
#include <functional>
#include <thread>
#include <utility>

namespace troupe::app {

/// Scripts are aborted between instructions, but a crafted table can make a single one take minutes. Raft's
/// heartbeats would continue, so the cluster would wait for this node. This thread detects that case.
class script_stall_guard {
 public:
  static constexpr int max_stall_seconds = 15;

  /// @param on_stall  called on the guard's thread; should end the process
  script_stall_guard(const actors::running_script& script, std::function<void()> on_stall)
      : thread_([&script, on_stall = std::move(on_stall)](const std::stop_token& stop) {
          if (wait_for_stall(script, stop))
            on_stall();
        }) {}

 private:
  /// Counts wake-ups instead of reading a clock, so that a pause of the whole process is no stall.
  static bool wait_for_stall(const actors::running_script& script, const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any sleeper;
    std::uint64_t heartbeat = 0;
    for (int seconds = 0; seconds < max_stall_seconds; ++seconds) {
      if (sleeper.wait_for(lock, stop, std::chrono::seconds(1), [&] { return stop.stop_requested(); }))
        return false;
      if (const auto previous = std::exchange(heartbeat, script.heartbeat());
          heartbeat == 0 || heartbeat != previous)
        seconds = 0;
    }
    return true;
  }

  std::jthread thread_;
};

} // namespace troupe::app
