#pragma once
// Parses the expiry arguments of SET, GETEX, SETEX and PSETEX.

#include "store/command_context.hpp"

namespace troupe::store {

enum class time_unit : unsigned char { seconds, milliseconds };

/// Whether an argument is EX, PX, EXAT or PXAT, and matches the earlier option at position `previous`, if
/// any.
bool is_expire_option(const command_context& ctx, std::size_t index, std::optional<std::size_t> previous);
/// Converts an option such as `EX 10`, starting at `index`, to a log time. Throws `command_error` if it is
/// invalid.
wall_time parse_expire_time(const command_context& ctx, std::size_t index);
/// Converts a relative TTL to a log time. Throws `command_error` if it is invalid.
wall_time parse_expire_time(const command_context& ctx, std::size_t index, time_unit unit);

} // namespace troupe::store
