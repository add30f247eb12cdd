#pragma once
// CPU cache prefetch hints.

#include <cstddef>
#include <cstdint>

namespace troupe::kv {

inline void prefetch(const void* at) {
  __builtin_prefetch(at);
  // Without this, GCC treats a function that only prefetches as side-effect free and removes calls to it.
  asm volatile("");
}

/// Prefetches every cache line of a range, so that the cache misses overlap.
inline void prefetch(const void* from, std::size_t bytes) {
  constexpr std::size_t line = 64;
  const auto in_first_line = reinterpret_cast<std::uintptr_t>(from) % line;
  for (std::size_t n = 0; n < in_first_line + bytes; n += line)
    prefetch(static_cast<const char*>(from) - in_first_line + n);
}

} // namespace troupe::kv
