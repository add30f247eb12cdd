#pragma once
// Parses numbers in arguments and stored values. All functions return nullopt for invalid input.

#include <cstdint>
#include <optional>
#include <string_view>

namespace troupe::store {

/// Accepts only the canonical form: no plus sign, leading zeros or spaces.
std::optional<std::int64_t> parse_integer(std::string_view text);
/// A decimal number, `inf` or `-inf`.
std::optional<double> parse_double(std::string_view text);
/// Parses with strtod, as Redis does for some arguments: accepts leading spaces, hexadecimal and the empty
/// string (as 0), and stops at a NUL byte.
std::optional<double> parse_double_lenient(std::string_view text);

} // namespace troupe::store
