#pragma once
// SplitMix64, a random generator whose whole state is one word. Its sequence is the same on every platform,
// and recorded seeds depend on it.

#include <cstdint>

namespace troupe {

/// Advances the state, which may have any value, and returns the next number.
constexpr std::uint64_t splitmix64_next(std::uint64_t& state) {
  auto bits = state += 0x9E3779B97F4A7C15U;
  bits = (bits ^ (bits >> 30)) * 0xBF58476D1CE4E5B9U;
  bits = (bits ^ (bits >> 27)) * 0x94D049BB133111EBU;
  return bits ^ (bits >> 31);
}

/// The first number of the seed's sequence. Adjacent seeds give unrelated numbers.
constexpr std::uint64_t splitmix64(std::uint64_t seed) { return splitmix64_next(seed); }

} // namespace troupe
