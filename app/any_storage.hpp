#pragma once
// Selects the log storage: memory, or an exclusively locked data directory.

#include "actors/disk/background_storage.hpp"
#include "actors/disk/memory_storage.hpp"
#include "actors/disk/retention.hpp"

#include <optional>
#include <string>

namespace troupe::app {

class any_storage {
 public:
  /// @param data_dir  empty selects in-memory storage
  /// @param retention  nullopt keeps no history, and leaves an existing one alone
  any_storage(const std::string& data_dir, const disk::log_identity& owner, const actors::host& host,
              disk::background_storage::sync_mode mode = disk::background_storage::sync_mode::worker,
              const std::optional<disk::retention_options>& retention = std::nullopt) {
    if (data_dir.empty())
      return;
    files_.emplace(data_dir, retention.value_or(disk::retention_options{}));
    log_.emplace(*files_, owner);
    if (retention) // only now, so that a directory that the log refuses stays untouched
      disk::prune_history(data_dir, *retention, std::filesystem::file_time_type::clock::now());
    for (const auto& warning : log_->warnings())
      host.log(actors::log_level::warning, warning);
    disk_.emplace(
        *log_, [this] { disk_->deliver_result(); }, mode);
  }

  actors::storage& get() { return disk_ ? static_cast<actors::storage&>(*disk_) : memory_; }
  void run_quick_sync(const disk::background_storage::blocking_runner& run_blocking) {
    if (disk_)
      disk_->run_quick_sync(run_blocking);
  }

  /// Passes its jobs to `background_storage::run_before_next_batch`. Call it only if there is a directory.
  auto job_runner() {
    return [this](std::function<void()> job) { disk_.value().run_before_next_batch(std::move(job)); };
  }
  /// Likewise for `background_storage::run_beside_batches`.
  auto side_job_runner() {
    return [this](std::function<void()> job) { disk_.value().run_beside_batches(std::move(job)); };
  }

  /// Call after the last write, and before the actors are destroyed.
  void stop(const actors::host& host) {
    if (const auto error = disk_ ? disk_->stop().error_or("") : std::string(); !error.empty())
      host.fatal("storage failure: " + error);
  }

  /// Call after `stop`. A failure loses no data, so it is only logged.
  void mark_clean_shutdown(const actors::host& host) {
    try {
      if (log_)
        log_->mark_clean_shutdown();
    } catch (const disk::disk_error& error) {
      host.log(actors::log_level::warning, std::string("cannot record the clean shutdown: ") + error.what());
    }
  }

 private:
  actors::memory_storage memory_;
  std::optional<disk::retaining_file_system> files_;
  std::optional<disk::disk_log> log_;
  std::optional<disk::background_storage> disk_;
};

} // namespace troupe::app
