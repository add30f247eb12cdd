#pragma once
// The options of the actor that owns the state machine.

#include "troupe/protocol/raft/snapshot_reader.hpp"
#include "troupe/protocol/types.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

namespace troupe::actors {

inline constexpr std::size_t default_snapshot_after_bytes = 8 << 20;
inline constexpr std::size_t default_snapshot_chunk_bytes = 128 << 10;
/// Once the entries since the last snapshot have taken this long to apply, the next one is due, unless
/// writing it takes longer. A restart would need that time again.
inline constexpr duration min_replay_time = std::chrono::seconds(4);
/// A snapshot that did not fit on the disk is tried again after this long.
inline constexpr duration snapshot_retry_interval = std::chrono::seconds(10);

/// When and how a router takes snapshots.
struct snapshot_options {
  /// The least amount of entries between two snapshots, in bytes; see `maybe_begin_snapshot`. 0 disables
  /// snapshots.
  std::size_t snapshot_after_bytes = default_snapshot_after_bytes;
  /// Bytes to serialize per step. The default takes about 0.25 ms.
  std::size_t snapshot_chunk_bytes = default_snapshot_chunk_bytes;
  /// False for a node that has neither a disk nor peers. It compacts its log with empty snapshots.
  bool needs_data = true;
  /// Creates a parser that must accept a snapshot before that replaces the previous one. Both the function
  /// and its result may be null.
  std::function<std::unique_ptr<raft::snapshot_reader>()> make_verifier = nullptr;
};

/// The limits of the router of a `replica`.
struct router_options {
  /// After this long without a message from the leader, redirects are delayed until the next one arrives.
  duration leader_contact_timeout = std::chrono::milliseconds(400);
  /// Backpressure: the maximum number of parked requests. Further requests fail.
  std::size_t max_parked = 10'000;
  /// The maximum total size of parked requests.
  std::size_t max_parked_bytes = 64 << 20;
  /// See `snapshot_options`.
  std::size_t snapshot_after_bytes = default_snapshot_after_bytes;
  std::size_t snapshot_chunk_bytes = default_snapshot_chunk_bytes;
  /// The largest reply that is cached. The retry of a write with a larger reply gets `ok` without the reply.
  /// Must be equal on all replicas.
  std::size_t max_cached_reply_bytes = SIZE_MAX;
  /// The memory for replies beyond the last 1,024 of each of 10,000 clients. A write is applied again if it
  /// is retried after its reply has left this overflow too. The default holds about 450,000 short replies.
  /// Must be equal on all replicas.
  std::size_t reply_overflow_bytes = 64 << 20;
};

/// Caps the cached replies at 1 KiB, as a replica does that speaks the course's protocol. Otherwise a few
/// clients that swap one large value would make every replica store it thousands of times.
constexpr router_options for_course_protocol(router_options options) {
  options.max_cached_reply_bytes = std::min<std::size_t>(options.max_cached_reply_bytes, 1'024);
  return options;
}

} // namespace troupe::actors
