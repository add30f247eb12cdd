#pragma once
// CPU cache prefetch hints.

#include <cstddef>
#include <cstdint>

namespace troupe::store {

inline void prefetch(const void* address) {
  __builtin_prefetch(address);
  // Without this, GCC treats a function that only prefetches as side-effect free and removes calls to it.
  asm volatile("");
}

/// Prefetches every cache line of a range, so that the cache misses overlap.
inline void prefetch(const void* start, std::size_t bytes) {
  constexpr std::size_t cache_line_bytes = 64;
  const auto line_offset = reinterpret_cast<std::uintptr_t>(start) % cache_line_bytes;
  for (std::size_t n = 0; n < line_offset + bytes; n += cache_line_bytes)
    prefetch(static_cast<const char*>(start) - line_offset + n);
}

} // namespace troupe::store
