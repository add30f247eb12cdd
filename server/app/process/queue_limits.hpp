#pragma once
// A node always reads from its peers, so the queues between nodes must be small on a small node.

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace troupe::app {

/// In bytes. Except for the last, each queue admits one more entry of any size.
struct queue_limits {
  std::size_t window;      ///< a node's writes that are forwarded and not yet applied
  std::size_t inflight;    ///< the entries that one follower has not acknowledged
  std::size_t send_queue;  ///< for one peer; with room for either of the above, and a retransmission
  std::size_t to_shards;   ///< for all nodes of other shards
  std::size_t uncommitted; ///< on the leader, from all nodes
};

/// A write in flight exists in several buffers, and the leader holds those of all nodes.
constexpr queue_limits queue_limits_for(std::uint64_t process_bytes) {
  const auto window = std::clamp<std::size_t>(process_bytes / 128, 4 << 20, 32 << 20);
  return {window, std::min<std::size_t>(window, 16 << 20), 2 * window,
          std::min<std::size_t>(8 * window, 128 << 20), std::min<std::size_t>(16 * window, 320 << 20)};
}

} // namespace troupe::app
