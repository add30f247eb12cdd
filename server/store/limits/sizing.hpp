#pragma once
// How much data a node's memory holds. All sizes are in bytes. See server/docs/reference/limits.md.

#include <algorithm>
#include <cstdint>

namespace troupe::store {

/// The reserve of a `memory_budget`. It holds a few copies of the largest entry, and larger nodes have larger
/// windows.
constexpr std::uint64_t reserve_for(std::uint64_t node_bytes) {
  return std::min(node_bytes / 4, (128 << 20) + node_bytes / 32);
}

/// The `memory_budget::data_capacity` of a node. It leaves the reserve, and half as much for what the process
/// needs besides its data.
constexpr std::uint64_t data_capacity_for(std::uint64_t node_bytes) {
  return node_bytes - reserve_for(node_bytes) - reserve_for(node_bytes) / 2;
}

/// The memory of a node whose default `maxmemory` admits this much data: the inverse of `default_limits_for`.
constexpr std::uint64_t memory_needed_for(std::uint64_t data_bytes) {
  return data_bytes / 2 * 3 + 300'000'000;
}

} // namespace troupe::store
