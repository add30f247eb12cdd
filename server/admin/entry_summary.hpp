#pragma once
// Describes log entries for an operator.

#include "server/cluster/log_payload.hpp"

#include <chrono>
#include <string>
#include <vector>

namespace troupe::admin {

/// A write in the log, or an entry without one.
struct write_position {
  log_index index;
  std::size_t offset = 0; ///< the number of writes that precede it in the entry
};

/// `1207` for the first write of an entry, then `1207.1`, `1207.2` and so on.
std::string format_position(write_position position);
std::optional<write_position> parse_position(std::string_view text);

/// Formats a log time as `2026-01-31 12:00:00`.
std::string format_utc(wall_time log_time, std::chrono::milliseconds unix_offset);

/// Parses a time of RFC 3339 into Unix time. A space may replace the `T`, and the default zone is UTC.
std::optional<wall_time> parse_time(const std::string& text);

struct write_summary {
  /// One line of ASCII with the database, the command names and the keys, but no values: `db 0  SET colour`.
  std::string text;
  bool is_keyspace_operation = false; ///< as opposed to the cluster metadata
};

/// Returns one summary for each write, or a single one for an entry without writes.
/// @param is_abridged  show only the first commands and keys, and the start of a long key
std::vector<write_summary> summarize_entry(const raft::entry& entry, bool is_abridged);

} // namespace troupe::admin
