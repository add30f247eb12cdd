#pragma once
// Declarations shared by the string, bitmap and LCS commands.

#include "store/command_context.hpp"

namespace troupe::store {

/// The Redis default for `proto-max-bulk-len`.
inline constexpr std::size_t max_string_bytes = std::size_t{512} << 20;

/// Throws `command_error` if `bytes` exceeds `max_string_bytes`.
void check_string_size(std::size_t bytes);

/// Pads `value` with zeros to at least `size` bytes. A large string reserves an eighth more rather than
/// doubling, so that a few short commands cannot double the memory of the whole store.
void extend_string(std::string& value, std::size_t size);

/// The LCS handler, defined in lcs.cpp.
void lcs(command_context& ctx);

} // namespace troupe::store
