#pragma once
// The compression of snapshot chunks between servers. Raft sees only uncompressed chunks and offsets.

#include "protocol/messages.hpp"

#include <optional>

namespace troupe::network {

/// Replaces the `raft_frame` of a snapshot chunk whose data compresses.
struct compressed_chunk {
  /// Its data is one Zstandard frame that states its content size, followed by any padding.
  snapshot_chunk chunk;
  TROUPE_CODED_FIELDS("compressed_chunk", 27, chunk);
};

/// These two limits bound the memory and time that a peer can make a receiver spend, for each frame and for
/// each byte sent. The sender pads data that compresses better.
inline constexpr std::size_t max_decompressed_bytes = 1 << 20;
inline constexpr std::size_t max_compression_ratio = 16;

/// Returns nullopt if the data does not get smaller, or exceeds `max_decompressed_bytes`.
std::optional<compressed_chunk> compress_chunk(const snapshot_chunk& chunk);
/// Returns nullopt if the data is corrupt or exceeds a limit. The limits are checked before any allocation.
std::optional<snapshot_chunk> decompress_chunk(compressed_chunk compressed);

} // namespace troupe::network
