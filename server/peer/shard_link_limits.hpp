#pragma once

#include <chrono>
#include <cstddef>

namespace troupe::network {

/// Bounds what the connections to other shards may use.
struct shard_link_limits {
  /// Includes attempts to connect. It allows for two to each node of 32 shards of seven.
  std::size_t connections = 448;
  /// The bytes that may wait for one node, and for all. One more frame is admitted beyond each limit.
  std::size_t node_queue_bytes = 16 << 20;
  std::size_t total_queue_bytes = 128 << 20;
  /// A connection is closed after one to two such periods without a message in either direction.
  std::chrono::milliseconds idle_time = std::chrono::seconds(30);
};

} // namespace troupe::network
