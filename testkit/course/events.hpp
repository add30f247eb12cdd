#pragma once
// Selects the replicas that a fault event affects.

#include "protocol/random_source.hpp"
#include "protocol/types.hpp"

#include <optional>
#include <vector>

namespace troupe::course {

/// The simulator's view of the cluster when an event fires.
struct cluster_view {
  std::size_t replicas = 0; ///< initial cluster size
  std::vector<replica_id> alive;
  replica_id leader = no_replica; ///< the presumed leader; may be dead
};

/// The leader, or nullopt if it is unknown or dead.
std::optional<replica_id> leader_to_kill(const cluster_view& view);
/// A random live replica other than the leader, or nullopt if only one replica is alive.
std::optional<replica_id> non_leader_to_kill(const cluster_view& view, random_source& rng);
/// A sorted random majority (n/2 + 1 of all n replicas), which may include dead ones.
std::vector<replica_id> random_majority(const cluster_view& view, random_source& rng);
/// Like random_majority, but includes the leader. Precondition: the leader is a valid replica.
std::vector<replica_id> majority_with_leader(const cluster_view& view, random_source& rng);

} // namespace troupe::course
