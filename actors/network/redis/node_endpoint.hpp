#pragma once
#include "actors/network/redis/dispatch_table.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::redis {

/// The client endpoint of a cluster member.
struct node_endpoint {
  std::string id; ///< 40 characters, like a Redis Cluster node id
  std::string host;
  std::uint16_t port;
  std::uint16_t sentinel_port; ///< 0 if disabled
  bool is_self;
  bool is_leader;
};

/// The reachable nodes, always including this one. The leader comes first because it has the lowest latency;
/// without a reachable leader, this node does.
std::vector<node_endpoint> reachable_nodes(const local_context& ctx);

} // namespace troupe::redis
