#pragma once
// Numbers in what clients send and store.

#include <cstdint>
#include <optional>
#include <string_view>

namespace troupe::kv {

/// Only as it would be written: no sign but a minus, no zeros before it, no spaces.
std::optional<std::int64_t> parse_integer(std::string_view text);
/// A decimal number, `inf` or `-inf`.
std::optional<double> parse_number(std::string_view text);
/// As C reads it, which Redis does in some places: with spaces in front, in hexadecimal, or no text at all
/// for 0; and whatever follows a zero byte is ignored.
std::optional<double> parse_loose_number(std::string_view text);

} // namespace troupe::kv
