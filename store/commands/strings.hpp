#pragma once
// What several files need to know about strings.

#include "store/call.hpp"

namespace troupe::kv {

/// As Redis has it where nobody changes `proto-max-bulk-len`.
inline constexpr std::size_t longest_string = std::size_t{512} << 20;

/// Refuses a longer one.
void check_string_size(std::size_t bytes);

/// The longest common subsequence, which takes more than a few lines.
void lcs(call& c);

} // namespace troupe::kv
