#pragma once
// Conversions whose results C++ leaves to the processor. These give the x86-64 results everywhere.

#include <bit>
#include <cstdint>

namespace troupe::store {

static_assert(std::endian::native == std::endian::little && sizeof(void*) == 8,
              "HyperLogLog hashes and memory accounting must be equal on all nodes");

/// Truncates. NaN and values out of range give INT64_MIN.
inline std::int64_t to_int64(double number) {
  return number >= -0x1p63 && number < 0x1p63 ? static_cast<std::int64_t>(number) : INT64_MIN;
}

/// Truncates. Negative values wrap around, and values from 2^64 on give 0.
inline std::uint64_t to_uint64(double number) {
  if (number >= 0x1p63)
    return number < 0x1p64 ? static_cast<std::uint64_t>(number) : 0;
  return static_cast<std::uint64_t>(to_int64(number));
}

} // namespace troupe::store
