#pragma once
// Patterns as KEYS takes them: `*`, `?`, `[a-z]`, `[^a]`, and `\` before a character that means itself.

#include <cstdint>
#include <optional>
#include <string_view>

namespace troupe::kv {

/// Counts its steps, alike on every node. `*aaa...b` tries each place of `aaaaaa...`: with a megabyte of
/// each, that would take an hour.
class glob_matcher {
 public:
  /// Nothing: it has given up, because all texts together have taken too many steps for their length.
  std::optional<bool> matches(std::string_view pattern, std::string_view text);
  std::uint64_t steps_used() const { return steps_used_; }

 private:
  static constexpr std::uint64_t steps_for_a_byte = 256; ///< so a pattern of ordinary length always ends
  std::uint64_t steps_left_ = 10'000'000;
  std::uint64_t steps_used_ = 0;
};

/// For a single text. False if that takes too many steps.
inline bool matches(std::string_view pattern, std::string_view text) {
  return glob_matcher().matches(pattern, text).value_or(false);
}

} // namespace troupe::kv
