#include "store/glob.hpp"

#include "store/lua/meter.hpp"

#include <algorithm>

namespace troupe::kv {

namespace {

/// Compares bytes as 0 to 255. The bounds are inclusive and may come in either order.
bool is_in_byte_range(char byte, char from, char to) {
  const auto [low, high] = std::minmax({static_cast<unsigned char>(from), static_cast<unsigned char>(to)});
  return low <= static_cast<unsigned char>(byte) && static_cast<unsigned char>(byte) <= high;
}

/// Consumes the character class at the start of the pattern, and returns whether it contains `byte`. An
/// unterminated class extends to the end of the pattern.
bool is_in_class(std::string_view& pattern, char c) {
  pattern.remove_prefix(1);
  const bool is_negated = pattern.starts_with('^');
  pattern.remove_prefix(is_negated);
  bool is_in = false;
  while (!pattern.empty() && pattern[0] != ']') {
    if (pattern[0] == '\\' && pattern.size() > 1) {
      is_in = is_in || pattern[1] == c;
      pattern.remove_prefix(2);
    } else if (pattern.size() > 2 && pattern[1] == '-') {
      is_in = is_in || is_in_byte_range(c, pattern[0], pattern[2]);
      pattern.remove_prefix(3);
    } else {
      is_in = is_in || pattern[0] == c;
      pattern.remove_prefix(1);
    }
  }
  pattern.remove_prefix(pattern.empty() ? 0 : 1);
  return is_in != is_negated;
}

/// Consumes one pattern element other than `*`, and returns whether it matches `byte`.
bool take_one(std::string_view& pattern, char c) {
  if (pattern.empty() || pattern[0] == '*')
    return false;
  if (pattern[0] == '[')
    return is_in_class(pattern, c);
  if (pattern[0] == '\\' && pattern.size() > 1)
    pattern.remove_prefix(1);
  else if (pattern[0] == '?')
    c = '?';
  const bool is_same = pattern[0] == c;
  pattern.remove_prefix(1);
  return is_same;
}

/// Each pattern byte examined costs one step. Returns nullopt when the steps run out.
std::optional<bool> match_within(std::string_view pattern, std::string_view text, std::uint64_t& steps_left) {
  // The backtracking point: the pattern after the latest star, and the text that the star has not consumed.
  // Backtracking to an earlier star is never necessary.
  std::string_view after_star;
  std::string_view rest;
  bool has_star = false;
  while (steps_left > 0) {
    if (pattern.starts_with('*')) {
      pattern.remove_prefix(1);
      after_star = pattern;
      rest = text;
      has_star = true;
      --steps_left;
      continue;
    }
    if (text.empty())
      return pattern.empty();
    const auto before = pattern.size();
    const bool is_taken = take_one(pattern, text[0]);
    steps_left -= std::clamp<std::uint64_t>(before - pattern.size(), 1, steps_left);
    if (is_taken) {
      text.remove_prefix(1);
    } else if (!has_star || rest.empty()) {
      return false;
    } else {
      rest.remove_prefix(1);
      text = rest;
      pattern = after_star;
    }
  }
  return std::nullopt;
}

} // namespace

std::optional<bool> glob_matcher::matches(std::string_view pattern, std::string_view text) {
  steps_left_ += steps_for_a_byte * (text.size() + 1);
  const auto before = steps_left_;
  const auto result = match_within(pattern, text, steps_left_);
  steps_used_ += before - steps_left_;
  script::charge(script::meter::for_bytes(before - steps_left_) * 8); // a step costs more than copying a byte
  return result;
}

} // namespace troupe::kv
