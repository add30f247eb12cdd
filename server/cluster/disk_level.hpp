#pragma once

// How short of disk space a node or a cluster is. See docs/decisions/0037-default-limits.md.

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe::cluster {

/// Each level admits fewer writes to the log, so that the last space is left for those that free some.
enum class disk_level : std::uint8_t {
  ok,
  low,      ///< the next snapshot and three segments do not fit: the data must not grow
  full,     ///< less than a segment is left: only deletions and administration
  exhausted ///< almost nothing is left: only FLUSHDB, FLUSHALL and administration
};

constexpr std::string_view to_string(disk_level level) {
  constexpr std::string_view names[] = {"ok", "low", "full", "exhausted"};
  return level <= disk_level::exhausted ? names[static_cast<std::size_t>(level)] : "unknown";
}

/// The error for a write that is refused at this level.
constexpr std::string_view no_space_error(disk_level level) {
  if (level <= disk_level::low)
    return "NOSPACE The cluster is low on disk space, so the data cannot grow; this command had no effect";
  if (level == disk_level::full)
    return "NOSPACE The cluster's disks are full, so only deletions are accepted; this command had no effect";
  return "NOSPACE The cluster's disks are full, so only FLUSHDB and FLUSHALL are accepted; this command had "
         "no effect";
}

/// Consecutive cheap writes of a session share a log entry, up to these limits (decision 44).
inline constexpr std::size_t max_batch_writes = 64;
inline constexpr std::size_t max_batch_bytes = 64 << 10;

/// What decides how a write reaches the log.
struct write_class {
  /// The leader must try the write, and propose its effects or its error. False in the log.
  bool needs_trial = false;
  /// The worst level at which the write is admitted.
  disk_level tolerated = disk_level::exhausted;
  /// For how many of a batch's writes it counts. By default, it gets an entry of its own.
  std::size_t batch_weight = max_batch_writes;
};

} // namespace troupe::cluster
