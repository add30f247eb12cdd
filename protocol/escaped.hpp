#pragma once
// The size of text after JSON escaping.

#include <array>
#include <cstddef>
#include <cstdint>

namespace troupe {

/// The escaped size of each byte: 1, 2 as in `\n`, or 6 as in `\u0000`. A table, because this is a hot path.
inline constexpr auto escaped_sizes = [] {
  std::array<std::uint8_t, 256> sizes{};
  for (std::size_t ch = 0; ch < sizes.size(); ++ch)
    sizes[ch] = ch < 0x20 ? 6 : 1;
  for (const unsigned char ch : {'"', '\\', '\b', '\f', '\n', '\r', '\t'})
    sizes[ch] = 2;
  return sizes;
}();

inline constexpr std::size_t escaped_bytes(char ch) { return escaped_sizes[static_cast<unsigned char>(ch)]; }

} // namespace troupe
