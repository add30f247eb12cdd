#pragma once
// Declarations shared by the string, bitmap and LCS commands.

#include "server/store/execution/command_context.hpp"

namespace troupe::store {

/// Throws `command_error` if `bytes` exceeds `max_string_bytes`.
void check_string_size(std::size_t bytes);

/// The LCS handler, defined in lcs.cpp.
void lcs(command_context& ctx);

/// A write up to this byte offset pads a string with few enough zeros to be cheap.
inline constexpr std::int64_t max_cheap_offset = 16 << 10;

} // namespace troupe::store
