#pragma once
// The fault `copy`: servers start from copies of running members' directories
// (server/docs/design/membership.md).

#include "server/sim/redis_client.hpp"
#include "testkit/cluster/chaos/cluster_driver.hpp"

namespace troupe::testkit::chaos {

/// Copies the directories of these nodes, and runs them as a cluster of their own, which also sends to the
/// original. It may first be kept apart for long enough to elect a leader. The copies do not look for their
/// originals at startup, so only the `identity_guard`s of the original cluster protect it.
task run_copies(server_cluster& original, std::vector<replica_id> nodes, random_source rng, note_logger log);

} // namespace troupe::testkit::chaos
