#pragma once
// Who takes part when the storm is over.

#include "testkit/cluster/cluster.hpp"

#include <set>

namespace troupe::chaos {

/// Whether the others are a majority of the voters, whichever of the replicas' configurations counts.
bool can_do_without(const cluster& c, const std::set<replica_id>& in_trouble);

/// Makes all replicas voters again, one after the other. False if that takes longer than until `limit`, or a
/// rule is broken meanwhile.
bool make_all_voters(cluster& c, instant limit);

} // namespace troupe::chaos
