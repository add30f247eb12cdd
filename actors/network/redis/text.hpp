#pragma once
// Names in any case, since `get`, `Get` and `GET` are one command; and text for people.

#include <algorithm>
#include <string>
#include <string_view>

namespace troupe::redis {

constexpr char capital(char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; }
constexpr char small(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

/// Whether they differ in nothing but the case of their letters.
constexpr bool is_same(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](char x, char y) { return small(x) == small(y); });
}

/// Whether a name fits a pattern in any case, as with KEYS. Precondition: the name has no capitals.
bool matches(std::string pattern, std::string_view name);

/// Names of connections stand in CLIENT LIST, between spaces.
constexpr bool is_name(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= '!' && c <= '~'; });
}
inline constexpr std::string_view bad_name =
    "ERR Client names cannot contain spaces, newlines or special characters.";

/// As MONITOR shows words, and as inline commands take them.
std::string quote(std::string_view text);

} // namespace troupe::redis
