#pragma once
// Tells a running node that it could not start again, while the others can still replace its directory.

#include "actors/disk/directory_check.hpp"
#include "actors/disk/storage.hpp"
#include "actors/runtime/host.hpp"

#include <condition_variable>
#include <mutex>
#include <thread>

namespace troupe::actors {

/// Runs a `disk::directory_check` on a thread of its own.
class directory_monitor {
 public:
  /// @param path  absolute
  /// @param log_files  must outlive this object
  /// @param on_damage  called on that thread with each new finding, or with "" once there is none
  directory_monitor(const std::string& path, storage& log_files,
                    std::function<void(const std::string&)> on_damage)
      : path_(path), check_(path), log_files_(log_files), on_damage_(std::move(on_damage)) {}

 private:
  void run(const std::stop_token& stop);
  void look_for_damage();

  std::string path_;
  disk::directory_check check_;
  storage& log_files_;
  std::function<void(const std::string&)> on_damage_;
  disk::confirmed_finding<std::string> damage_;
  std::jthread thread_{[this](const std::stop_token& stop) { run(stop); }};
};

} // namespace troupe::actors
