#pragma once
// Membership helpers for the recovery phase of a chaos run.

#include "testkit/cluster/test_cluster.hpp"

#include <set>

namespace troupe::testkit::chaos {

/// Whether a majority of voters remains without `faulty`, in the configuration of every replica.
bool has_quorum_without(const test_cluster& cluster, const std::set<replica_id>& faulty);

/// Promotes all replicas to voters, one at a time. Returns false at `deadline` or on an invariant violation.
bool promote_all(test_cluster& cluster, instant deadline);

} // namespace troupe::testkit::chaos
