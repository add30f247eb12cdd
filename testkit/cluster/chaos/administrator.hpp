#pragma once
// Membership helpers for the recovery phase of a chaos run.

#include "testkit/cluster/cluster.hpp"

#include <set>

namespace troupe::chaos {

/// Whether a majority of voters remains without `faulty`, in the configuration of every replica.
bool can_do_without(const cluster& c, const std::set<replica_id>& in_trouble);

/// Promotes all replicas to voters, one at a time. Returns false at `deadline` or on an invariant violation.
bool make_all_voters(cluster& c, instant limit);

} // namespace troupe::chaos
