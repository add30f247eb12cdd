#pragma once
// Portable long double arithmetic for INCRBYFLOAT and HINCRBYFLOAT.

#include <optional>
#include <string>
#include <string_view>

namespace troupe::store {

/// Adds two decimal numbers as Redis does on x86: with a 64-bit mantissa, formatted with at most 17 decimal
/// places. The x87 format is emulated because other CPUs lack it.
/// Returns nullopt if an operand is invalid, and an empty string if the sum is infinite.
std::optional<std::string> add_long_doubles(std::string_view left_text, std::string_view right_text);

} // namespace troupe::store
