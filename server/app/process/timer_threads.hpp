#pragma once
// The periodic work that cannot run in an event loop.

#include "actors/disk/retention.hpp"
#include "actors/runtime/host.hpp"
#include "server/resp/running_script.hpp"

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

namespace troupe::app {

/// Returns false as soon as a stop is requested.
inline bool sleep_unless_stopped(const std::stop_token& stop, std::chrono::milliseconds time) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  return !std::condition_variable_any().wait_for(lock, stop, time, [&] { return stop.stop_requested(); });
}

/// Enforces --retention and --retention-size. Deleting a large file takes too long for the log or a loop.
/// @param data_dir  locked by this process; empty: nothing to do
inline std::jthread start_history_pruner(const std::string& data_dir, const disk::retention_options& options,
                                         const actors::host& host) {
  if (data_dir.empty())
    return {};
  return std::jthread([=, log = host.log](const std::stop_token& stop) {
    for (bool has_logged = false; !stop.stop_requested(); sleep_unless_stopped(stop, std::chrono::seconds(1)))
      if (disk::prune_history(data_dir, options, std::filesystem::file_time_type::clock::now()) &&
          !std::exchange(has_logged, true))
        log(actors::log_level::warning,
            "the history for point-in-time restores is limited by --retention-size or by the free disk "
            "space, and covers less than --retention");
  });
}

inline constexpr int max_script_stall_seconds = 15;

/// Scripts are aborted between instructions, but a crafted table can make a single one take minutes. Raft's
/// heartbeats would continue, so the cluster would wait for this node. This thread detects that case. It
/// counts wake-ups instead of reading a clock, so that a pause of the whole process is no stall.
/// @param on_stall  called on the new thread; should end the process
inline std::jthread start_script_stall_guard(const actors::running_script& script,
                                             std::function<void()> on_stall) {
  return std::jthread([&script, on_stall = std::move(on_stall)](const std::stop_token& stop) {
    std::uint64_t heartbeat = 0;
    for (int seconds = 0; seconds < max_script_stall_seconds; ++seconds) {
      if (!sleep_unless_stopped(stop, std::chrono::seconds(1)))
        return;
      if (const auto previous = std::exchange(heartbeat, script.heartbeat());
          heartbeat == 0 || heartbeat != previous)
        seconds = 0;
    }
    on_stall();
  });
}

} // namespace troupe::app
