#pragma once
// Describes log entries for an operator.

#include "server/cluster/log_payload.hpp"

#include <chrono>
#include <string>

namespace troupe::app {

/// Formats a log time as `2026-01-31 12:00:00`.
std::string format_utc(wall_time log_time, std::chrono::milliseconds unix_offset);

/// Parses a time of RFC 3339 into Unix time. A space may replace the `T`, and the default zone is UTC.
std::optional<wall_time> parse_time(const std::string& text);

/// Whether the payload applies to the keyspace instead of the cluster metadata.
bool is_keyspace_operation(const cluster::log_payload& payload);

/// One line of ASCII with the database, the command names and the keys, but no values: `db 0  SET colour`.
/// @param is_abridged  show only the first commands and keys, and the start of a long key
std::string summarize_entry(const raft::entry& entry, bool is_abridged);

} // namespace troupe::app
