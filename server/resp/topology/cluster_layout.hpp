#pragma once
// The masters, replicas and slots that Redis Cluster clients see. With the topology `cluster` there is one
// shard, which has all slots.

#include "server/resp/node_status.hpp"

namespace troupe::resp {

struct listed_node {
  std::string id;
  std::string host; ///< without brackets
  std::uint16_t port = 0;
  std::uint16_t peer_port = 0;
  std::uint64_t applied_index = 0;
  bool is_self = false;
  bool is_online = false;
  bool is_loading = false;
  bool has_failed = false; ///< for a master: its shard has no leader, as far as this node knows
};

struct listed_shard {
  std::string name;
  std::uint64_t term = 0;
  /// The master, the replicas that serve clients, and this node even if it is neither. Never empty.
  std::vector<listed_node> nodes{};
  std::vector<cluster::slot_range> slots{};

  bool is_up() const { return !nodes.front().has_failed; }
};

/// This node's own shard comes first.
/// @param shards  null unless the topology is `sharded`
/// @param local_address  where the client has reached this node
std::vector<listed_shard> list_shards(topology shape, const cluster_status& status, const shard_view* shards,
                                      std::string_view local_address);

/// The master of one shard in `list_shards`, if it has one.
std::optional<listed_node> find_master(std::string_view shard, const cluster_status& status,
                                       const shard_view& shards, std::string_view local_address);

/// The node of another shard that most likely responds: its leader, unless that has fallen silent. Any node
/// accepts writes. Returns null if no address is known.
const cluster::reported_node* preferred_node(const shard_view::shard& shard);

} // namespace troupe::resp
