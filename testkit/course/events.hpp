#pragma once
// Whom an event hits.

#include "protocol/types.hpp"
#include "store/random_source.hpp"

#include <optional>
#include <vector>

namespace troupe::course {

/// What the world knows when an event is due.
struct situation {
  std::size_t replicas = 0;       ///< how many there were at the start
  std::vector<replica_id> living; ///< neither killed nor dead
  replica_id leader = nobody;     ///< as the simulator believes; may be dead
};

/// The leader; nobody if none is known or it is not alive any more.
std::optional<replica_id> leader_to_kill(const situation& now);
/// A random living replica other than the leader; nobody if only one is left.
std::optional<replica_id> non_leader_to_kill(const situation& now, random_source& random);
/// A random majority (n/2 + 1 of all n), which may have dead ones in it. Sorted.
std::vector<replica_id> random_majority(const situation& now, random_source& random);
/// The same, with the leader in it. Precondition: the leader is a replica.
std::vector<replica_id> majority_with_leader(const situation& now, random_source& random);

} // namespace troupe::course
