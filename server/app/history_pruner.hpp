#pragma once
// Enforces --retention and --retention-size.

#include "actors/disk/retention.hpp"
#include "actors/runtime/host.hpp"

#include <condition_variable>
#include <mutex>
#include <thread>

namespace troupe::app {

/// Has a thread of its own, because deleting a large file takes too long for the log or an event loop.
class history_pruner {
 public:
  /// @param data_dir  locked by this process; empty: nothing to do
  history_pruner(const std::string& data_dir, const disk::retention_options& options,
                 const actors::host& host) {
    if (!data_dir.empty())
      thread_ = std::jthread([=, log = host.log](const std::stop_token& stop) {
        std::mutex mutex;
        std::unique_lock lock(mutex);
        std::condition_variable_any sleeper;
        for (bool has_logged = false; !stop.stop_requested();
             sleeper.wait_for(lock, stop, std::chrono::seconds(1), [] { return false; }))
          if (disk::prune_history(data_dir, options, std::filesystem::file_time_type::clock::now()) &&
              !std::exchange(has_logged, true))
            log(actors::log_level::warning,
                "the history for point-in-time restores is limited by --retention-size or by the free disk "
                "space, and covers less than --retention");
      });
  }

 private:
  std::jthread thread_;
};

} // namespace troupe::app
