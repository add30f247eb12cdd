#pragma once
// Glob patterns as in KEYS: `*`, `?`, `[a-z]`, `[^a]`, and `\` to escape a character.

#include <cstdint>
#include <optional>
#include <string_view>

namespace troupe::store {

/// Each pattern byte examined takes one of `steps_left`. Returns nullopt when they run out.
std::optional<bool> glob_match(std::string_view pattern, std::string_view text, std::uint64_t& steps_left);

/// A matcher with a deterministic step limit. Matching `*aaa...b` against `aaaaaa...` is quadratic, and would
/// take an hour with a megabyte of each.
class glob_matcher {
 public:
  /// Returns nullopt if the step limit is exceeded. The limit is shared by all calls and grows with the input
  /// length.
  std::optional<bool> matches(std::string_view pattern, std::string_view text);

 private:
  static constexpr std::uint64_t steps_per_byte = 256; ///< enough for any pattern of ordinary length
  std::uint64_t steps_left_ = 10'000'000;
};

} // namespace troupe::store
