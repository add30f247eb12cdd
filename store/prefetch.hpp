#pragma once
// Has the processor fetch memory before it is needed.

#include <cstddef>
#include <cstdint>

namespace troupe::kv {

inline void prefetch(const void* at) {
  __builtin_prefetch(at);
  // Without this, GCC finds that a function which only prefetches has no effect, and removes calls of it.
  asm volatile("");
}

/// All lines of it at once: whoever goes from one to the next would wait for each.
inline void prefetch(const void* from, std::size_t bytes) {
  constexpr std::size_t line = 64;
  const auto in_first_line = reinterpret_cast<std::uintptr_t>(from) % line;
  for (std::size_t n = 0; n < in_first_line + bytes; n += line)
    prefetch(static_cast<const char*>(from) - in_first_line + n);
}

} // namespace troupe::kv
