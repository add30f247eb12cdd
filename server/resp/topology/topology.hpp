#pragma once
// How the cluster presents itself to clients. INFO, ROLE, HELLO, CLUSTER and SENTINEL all report a
// `topology_view`, so they agree. See server/docs/operating/clients.md.

#include "server/cluster/member_condition.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::resp {

enum class service : unsigned char {
  data,
  sentinel ///< serves Redis Sentinel discovery
};

/// Every node accepts writes in all of them.
enum class topology : unsigned char {
  standalone, ///< every node looks like the same single primary
  sentinel,   ///< the same, but followers report themselves as replicas of the leader
  cluster,    ///< one shard of Redis Cluster; counts are per node, because cluster clients add them up
  sharded     ///< one of several such shards, which serves only its own slots
};

/// The value of `--topology`.
constexpr std::string_view topology_name(topology shape) {
  return shape == topology::standalone ? "standalone"
         : shape == topology::sentinel ? "sentinel"
         : shape == topology::cluster  ? "cluster"
                                       : "sharded";
}

/// Whether clients see a Redis Cluster.
constexpr bool is_redis_cluster(topology shape) {
  return shape == topology::cluster || shape == topology::sharded;
}

/// The Redis version that Troupe is compatible with. Clients use it for feature detection. Valkey reports the
/// same.
inline constexpr std::string_view redis_version = "7.2.4";

/// Clients use this error to tell a standalone server from a cluster.
inline constexpr std::string_view cluster_disabled_error = "ERR This instance has cluster support disabled";

/// The master name used in most Sentinel examples.
inline constexpr std::string_view sentinel_master_name = "mymaster";

/// The `mode` of HELLO and INFO.
constexpr std::string_view server_mode(service port, topology shape) {
  return port == service::sentinel ? "sentinel" : is_redis_cluster(shape) ? "cluster" : "standalone";
}

/// The id of a node in CLUSTER NODES. It has 40 characters, as in Redis, survives restarts, and begins with
/// the cluster's name, so the nodes of different shards never share one.
/// @param node  its `replica_id` as text; empty for the id of the cluster itself
std::string cluster_node_id(std::string_view cluster_name, std::string_view node);

/// Where clients reach a node, and its condition.
struct node_endpoint {
  replica_id id{};
  std::string host{}; ///< a DNS name, or an IP address without brackets
  std::uint16_t port = 0;
  std::uint16_t sentinel_port = 0; ///< 0 if disabled
  std::uint16_t peer_port = 0;     ///< 0 if unknown
  std::uint64_t applied_index = 0; ///< serves as the replication offset
  bool is_leader = false;
  bool was_leader = false; ///< it is the leader, or was the last one
  cluster::member_condition condition{};
  bool is_advertised = false;      ///< otherwise `host` is that of its peer address
  std::int64_t silent_seconds = 0; ///< since its last report, which it sends once per second

  /// What Redis clients know as loading or as synchronizing.
  bool is_loading() const { return condition.clients() == cluster::member_condition::client_rule::loading; }
};

/// The cluster as a primary and its replicas.
class topology_view {
 public:
  /// @param nodes  see `cluster_status::endpoints`; not empty
  /// @param local_address  where the client has reached this node, if known; used unless it advertises a host
  topology_view(topology shape, std::string cluster_name, std::vector<node_endpoint> nodes,
                std::string_view local_address);

  const node_endpoint& self() const { return nodes_.front(); }
  /// In `standalone`, this node. Otherwise the leader, or during an election the previous one. Null if this
  /// node knows of none, or was that leader itself.
  const node_endpoint* primary() const { return primary_ ? &nodes_[*primary_] : nullptr; }
  /// For the replies in which no primary would mean that none exists. See `is_primary_up`.
  const node_endpoint& primary_or_self() const { return nodes_[primary_.value_or(0)]; }
  bool is_primary() const { return primary() == &self(); }
  /// Whether clients should be sent to the primary.
  bool is_primary_up() const;
  /// The other nodes that serve clients. None in `standalone`.
  std::vector<const node_endpoint*> replicas() const;
  /// The reachable peers that have a Sentinel port.
  std::vector<const node_endpoint*> other_sentinels() const;

  std::string cluster_id() const { return cluster_node_id(cluster_name_, {}); }
  std::string node_id(const node_endpoint& node) const {
    return cluster_node_id(cluster_name_, to_string(node.id));
  }
  std::string run_id(const node_endpoint& node) const {
    return topology_ == topology::standalone ? cluster_id() : node_id(node);
  }

 private:
  topology topology_;
  std::string cluster_name_;
  std::vector<node_endpoint> nodes_;   ///< this node first
  std::optional<std::size_t> primary_; ///< an index into `nodes_`
};

} // namespace troupe::resp
