#pragma once
// Client ids, which are unique across the nodes of a cluster and across their restarts
// (server/docs/design/clients.md).

#include "protocol/types.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace troupe::resp {

/// A connection's CLIENT ID: a sequence number in the high bits, and its node's id in the low bits. It is
/// below 2^53, because JavaScript and Lua clients parse it as a double.
using client_id = std::uint64_t;

/// Nodes whose ids differ by a multiple of this share their client ids.
inline constexpr std::uint64_t client_id_nodes = 1 << 10;

constexpr client_id make_client_id(std::uint64_t sequence, replica_id node) {
  return (sequence * client_id_nodes + node.value % client_id_nodes) % (std::uint64_t{1} << 53);
}

constexpr bool is_client_of(client_id client, replica_id node) {
  return client % client_id_nodes == node.value % client_id_nodes;
}

/// The sequence number never falls behind the clock, which counts 10,000 per second. A restarted node
/// therefore continues above its earlier ids without having stored them.
class client_id_generator {
 public:
  explicit client_id_generator(replica_id node) : node_(node) {}

  /// @param unix_time  by this node's clock
  client_id next(std::chrono::microseconds unix_time) {
    constexpr std::chrono::microseconds tick(100);
    sequence_ = std::max(sequence_ + 1, unix_time / tick);
    return make_client_id(static_cast<std::uint64_t>(sequence_), node_);
  }

 private:
  replica_id node_;
  std::int64_t sequence_ = 0;
};

} // namespace troupe::resp
