#pragma once
// A deterministic model of the allocator, for memory accounting and for choosing capacities.

#include <algorithm>
#include <bit>
#include <cstddef>

namespace troupe::store {

/// Rounds a request up to its jemalloc size class: a multiple of 16, with four classes per doubling. The
/// result does not depend on the allocator in use, so it is equal on all nodes.
constexpr std::size_t allocation_size(std::size_t bytes) {
  const auto spacing = std::max<std::size_t>(16, std::bit_floor(bytes) / 4);
  return (bytes + spacing - 1) & ~(spacing - 1);
}

} // namespace troupe::store
