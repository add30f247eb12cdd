#pragma once
// Turns the options of a test_cluster into those of a cluster of nodes.

#include "testkit/cluster/clients/client_cluster.hpp"

namespace troupe::testkit {

/// Gives the options the defaults of a real node, and returns them. Throws `usage_error` for one that only
/// course replicas have.
cluster_setup& complete_for_nodes(cluster_setup& options);

} // namespace troupe::testkit
