#pragma once
// Keeps the segments and snapshots that compaction removes, for point-in-time restores (decision 34). The log
// never reads them again.

#include "actors/disk/posix_file_system.hpp"

#include <chrono>
#include <filesystem>
#include <optional>

namespace troupe::disk {

/// The subdirectory of a data directory that holds the retained files.
inline constexpr const char* history_name = "history";

struct retention_options {
  /// How long a file is kept after compaction has removed it. 0 keeps none.
  std::chrono::seconds time{0};
  /// Limits all retained files together. The default is 1 GiB, or four times the largest snapshot if that is
  /// more.
  std::optional<std::uint64_t> max_bytes = std::nullopt;
};

/// An exclusively locked data directory, whose `remove` moves segments and snapshots to the history.
class retaining_file_system final : public posix_file_system {
 public:
  retaining_file_system(std::string directory, const retention_options& options)
      : posix_file_system(std::move(directory), access::exclusive), is_enabled_(options.time.count() > 0) {}

  void remove(const std::string& name) override;

 private:
  bool is_enabled_;
};

/// Deletes the retained files that have expired, and then the oldest until the rest fits `max_bytes` and is
/// no larger than the free space. Ignores errors. May run on another thread than the log.
/// @return whether a file was deleted before it had expired
bool prune_history(const std::filesystem::path& data_dir, const retention_options& options,
                   std::filesystem::file_time_type now);

} // namespace troupe::disk
