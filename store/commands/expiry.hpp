#pragma once
// Parses the expiry arguments of SET, GETEX, SETEX and PSETEX.

#include "store/call.hpp"

namespace troupe::kv {

enum class time_unit : unsigned char { seconds, milliseconds };

/// Whether an argument is EX, PX, EXAT or PXAT, and matches the earlier option at position `previous`, if
/// any.
bool is_time_unit(const call& c, std::size_t n, std::optional<std::size_t> before);
/// Converts an option such as `EX 10`, starting at `index`, to a log time. Throws `command_error` if it is
/// invalid.
wall_time ending_time(const call& c, std::size_t n);
/// Converts a relative TTL to a log time. Throws `command_error` if it is invalid.
wall_time ending_time(const call& c, std::size_t n, time_unit unit);

} // namespace troupe::kv
