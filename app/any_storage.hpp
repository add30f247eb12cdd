#pragma once
// Selects the log storage: memory, or an exclusively locked data directory.

#include "actors/log_store/disk/background_storage.hpp"
#include "actors/log_store/disk/real_files.hpp"
#include "actors/log_store/memory_storage.hpp"

#include <optional>
#include <string>

namespace troupe::app {

class any_storage {
 public:
  /// @param data_dir  empty selects in-memory storage
  any_storage(const std::string& data, const disk::owner& owner, const actors::host& host,
              disk::background_storage::who writes = disk::background_storage::who::worker) {
    if (data.empty())
      return;
    files_.emplace(data, disk::real_files::access::own);
    log_.emplace(*files_, owner);
    for (const auto& remark : log_->remarks())
      host.log(actors::log_level::warning, remark);
    disk_.emplace(
        *log_, [this] { disk_->deliver(); }, writes);
  }

  actors::storage& get() { return disk_ ? static_cast<actors::storage&>(*disk_) : memory_; }
  /// The sync latency of log batches.
  histogram sync_delays() { return disk_ ? disk_->sync_delays() : histogram(); }
  void leave_to_worker() {
    if (disk_)
      disk_->leave_to_worker();
  }

  /// Call after the last write, and before the actors are destroyed.
  void stop(const actors::host& host) {
    if (const auto error = disk_ ? disk_->stop() : std::string(); !error.empty())
      host.stop("storage failure: " + error);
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
  std::optional<disk::real_files> files_;
  std::optional<disk::disk_log> log_;
  std::optional<disk::background_storage> disk_;
};

} // namespace troupe::app
