#pragma once
// How the leader's proposer asks whether a write fits on the disks and into memory. See
// server/docs/design/exhaustion.md.

#include "protocol/raft/entry_data.hpp"

#include <cstdint>
#include <functional>

namespace troupe::replication {

/// The most that entries take on a disk and in memory, in bytes.
struct footprint {
  std::uint64_t log_bytes = 0;
  std::uint64_t growth = 0; ///< of the next snapshot
  std::uint64_t memory = 0; ///< the growth of the data in memory

  friend footprint operator+(footprint left, footprint right) {
    return {left.log_bytes + right.log_bytes, left.growth + right.growth, left.memory + right.memory};
  }
  friend footprint operator-(footprint left, footprint right) {
    return {left.log_bytes - right.log_bytes, left.growth - right.growth, left.memory - right.memory};
  }
};

/// An entry that the leader has admitted, but not yet proposed.
struct candidate {
  raft::entry_data data;
  bool needs_trial = false;
  footprint size = {}; ///< the screen sets it
};

enum class verdict {
  propose,
  try_first, ///< it needs a trial, or only a trial can tell whether it fits
  wait       ///< until a snapshot has made room, or earlier entries are applied
};

/// Sees an entry when it is the next to be proposed, and again after it has waited. May replace its writes
/// with their errors.
/// @param unapplied  the entries that precede it and are not applied yet
using write_screen = std::function<verdict(candidate& entry, footprint unapplied)>;

} // namespace troupe::replication
