#pragma once
// What several files need to know about strings.

#include "store/call.hpp"

namespace troupe::kv {

/// As Redis has it where nobody changes `proto-max-bulk-len`.
inline constexpr std::size_t longest_string = std::size_t{512} << 20;

/// Refuses a longer one.
void check_string_size(std::size_t bytes);

/// Pads `value` with zeros to at least `size` bytes. A large string reserves an eighth more rather than
/// doubling, so that a few short commands cannot double the memory of the whole store.
void extend_string(std::string& value, std::size_t size);

/// The longest common subsequence, which takes more than a few lines.
void lcs(call& c);

} // namespace troupe::kv
