#pragma once
// The numbers of INCRBYFLOAT and HINCRBYFLOAT.

#include <optional>
#include <string>
#include <string_view>

namespace troupe::kv {

/// The sum of two numbers in decimal, as Redis writes it on a PC: computed with 64 binary digits, and 17
/// places behind the point at most. Other processors have no such numbers, so they are computed here.
/// Nothing: one of the two is no number. An empty text: the sum is infinite.
std::optional<std::string> add_long_numbers(std::string_view a, std::string_view b);

} // namespace troupe::kv
