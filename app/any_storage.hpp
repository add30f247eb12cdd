#pragma once
// Where a program keeps its log: in memory, or in a directory that nobody else may use meanwhile.

#include "actors/log_store/disk/background_storage.hpp"
#include "actors/log_store/disk/real_files.hpp"
#include "actors/log_store/memory_storage.hpp"

#include <optional>
#include <string>

namespace troupe::app {

class any_storage {
 public:
  /// @param data  a directory; empty: memory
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
  /// How long it took to make each batch of the log durable.
  histogram sync_delays() { return disk_ ? disk_->sync_delays() : histogram(); }
  void leave_to_worker() {
    if (disk_)
      disk_->leave_to_worker();
  }

  /// When nobody hands anything over any more, and before the actors are gone.
  void stop(const actors::host& host) {
    if (const auto error = disk_ ? disk_->stop() : std::string(); !error.empty())
      host.stop("the storage failed: " + error);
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
