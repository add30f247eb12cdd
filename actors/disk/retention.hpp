#pragma once
// Keeps the segments and snapshots that compaction removes, for point-in-time restores
// (server/docs/design/storage.md). The log never reads them again.

#include "actors/disk/posix_file_system.hpp"
#include "actors/disk/record.hpp"

#include <chrono>
#include <filesystem>
#include <mutex>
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
  /// The segment size of the log, for which `prune_history` leaves room.
  std::uint64_t segment_bytes = default_segment_bytes;
};

/// An exclusively locked data directory, whose `remove` moves segments and snapshots to the history.
class retaining_file_system final : public posix_file_system {
 public:
  retaining_file_system(std::string directory, const retention_options& options)
      : posix_file_system(std::move(directory), access::exclusive), is_enabled_(options.time.count() > 0) {}

  void remove(const std::string& name) override;
  std::uint64_t history_bytes() override;
  bool drop_history(std::uint64_t bytes) override;

 private:
  struct measurement {
    std::filesystem::file_time_type modified_at; ///< of the history directory
    std::uint64_t bytes = 0;
  };

  bool is_enabled_;
  std::mutex mutex_;
  std::optional<measurement> measured_;
};

/// Deletes the retained files that have expired, and then the oldest until the rest fits `max_bytes`, is no
/// larger than the free space, and leaves room for the next snapshot and three segments. Ignores errors. May
/// run on another thread than the log.
/// @return whether a file was deleted before it had expired
bool prune_history(const std::filesystem::path& data_dir, const retention_options& options,
                   std::filesystem::file_time_type now);

} // namespace troupe::disk
