#pragma once
// ASCII string helpers: case-insensitive comparison and name validation.

#include <algorithm>
#include <string>
#include <string_view>

namespace troupe::resp {

constexpr char to_lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

constexpr bool equals_ignore_case(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](char x, char y) { return to_lower(x) == to_lower(y); });
}

/// Case-insensitive glob match for the name of a command or parameter. A very long pattern matches nothing.
/// Precondition: `name` is lowercase.
bool matches_ignore_case(std::string_view pattern, std::string_view name);

/// Allows printable ASCII except spaces, which separate the fields of CLIENT LIST.
constexpr bool is_valid_name(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= '!' && c <= '~'; });
}
inline constexpr std::string_view invalid_name_error =
    "ERR Client names cannot contain spaces, newlines or special characters.";

} // namespace troupe::resp
