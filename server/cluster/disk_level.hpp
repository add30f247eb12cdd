#pragma once

// How short of disk space a node or a cluster is. See server/docs/design/exhaustion.md.

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe::cluster {

/// The numbers are part of the log's format.
enum class disk_level : std::uint8_t {
  ok = 0,
  low = 2, ///< only the margin is left beside the next snapshot: deletions and administration
  full = 3 ///< almost nothing is left: FLUSHDB, FLUSHALL and administration
};

constexpr std::string_view to_string(disk_level level) {
  return level == disk_level::ok ? "ok" : level < disk_level::full ? "low" : "full";
}

/// The error for a write that is refused at this level.
constexpr std::string_view no_space_error(disk_level level) {
  if (level < disk_level::full)
    return "NOSPACE The cluster is low on disk space, so only deletions are accepted; this command had no "
           "effect";
  return "NOSPACE The cluster's disks are full, so only FLUSHDB and FLUSHALL are accepted; this command had "
         "no effect";
}

/// Consecutive cheap writes of a session share a log entry, up to these limits
/// (server/docs/design/writes.md).
inline constexpr std::size_t max_batch_writes = 64;
inline constexpr std::size_t max_batch_bytes = 64 << 10;

/// What decides how a write reaches the log.
struct write_class {
  /// The leader must try the write, and propose its effects or its error. False in the log.
  bool needs_trial = false;
  /// The worst level at which the write is admitted.
  disk_level tolerated = disk_level::full;
  /// For how many of a batch's writes it counts. By default, it gets an entry of its own.
  std::size_t batch_weight = max_batch_writes;
};

} // namespace troupe::cluster
