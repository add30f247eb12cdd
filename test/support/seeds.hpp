#pragma once
// How many seeds a randomized test tries.

#include "test/support/sanitizers.hpp"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>

namespace troupe::test {

/// A sanitizer makes a test ten times slower, so it then tries at most this many seeds.
inline constexpr std::uint64_t max_sanitized_seeds = 40;

/// The number of seeds for a test that tries `usual` in a release build. TROUPE_SEEDS overrides it.
inline std::uint64_t seed_count(std::uint64_t usual) {
  if (const char* const configured = std::getenv("TROUPE_SEEDS"))
    return std::stoull(configured);
  return is_sanitized ? std::min(usual, max_sanitized_seeds) : usual;
}

} // namespace troupe::test
