#include "server/store/text/glob.hpp"

#include <algorithm>

namespace troupe::store {

namespace {

/// Compares bytes as 0 to 255. The bounds are inclusive and may come in either order.
bool is_in_byte_range(char byte, char from, char to) {
  const auto [low, high] = std::minmax({static_cast<unsigned char>(from), static_cast<unsigned char>(to)});
  return low <= static_cast<unsigned char>(byte) && static_cast<unsigned char>(byte) <= high;
}

/// Consumes the character class at the start of the pattern, and returns whether it contains `byte`. An
/// unterminated class extends to the end of the pattern.
bool match_class(std::string_view& pattern, char byte) {
  pattern.remove_prefix(1);
  const bool is_negated = pattern.starts_with('^');
  pattern.remove_prefix(is_negated);
  bool found = false;
  while (!pattern.empty() && pattern[0] != ']') {
    if (pattern[0] == '\\' && pattern.size() > 1) {
      found = found || pattern[1] == byte;
      pattern.remove_prefix(2);
    } else if (pattern.size() > 2 && pattern[1] == '-') {
      found = found || is_in_byte_range(byte, pattern[0], pattern[2]);
      pattern.remove_prefix(3);
    } else {
      found = found || pattern[0] == byte;
      pattern.remove_prefix(1);
    }
  }
  pattern.remove_prefix(pattern.empty() ? 0 : 1);
  return found != is_negated;
}

/// Consumes one pattern element other than `*`, and returns whether it matches `byte`.
bool match_one(std::string_view& pattern, char byte) {
  if (pattern.empty() || pattern[0] == '*')
    return false;
  if (pattern[0] == '[')
    return match_class(pattern, byte);
  if (pattern[0] == '\\' && pattern.size() > 1)
    pattern.remove_prefix(1);
  else if (pattern[0] == '?')
    byte = '?';
  const bool is_same = pattern[0] == byte;
  pattern.remove_prefix(1);
  return is_same;
}

} // namespace

std::optional<bool> glob_match(std::string_view pattern, std::string_view text, std::uint64_t& steps_left) {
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
    const bool matched = match_one(pattern, text[0]);
    steps_left -= std::clamp<std::uint64_t>(before - pattern.size(), 1, steps_left);
    if (matched) {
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

std::optional<bool> glob_matcher::matches(std::string_view pattern, std::string_view text) {
  steps_left_ += steps_per_byte * (text.size() + 1);
  return glob_match(pattern, text, steps_left_);
}

} // namespace troupe::store
