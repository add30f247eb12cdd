#pragma once

#include "server/sim/server_cluster.hpp"

namespace troupe::testkit::chaos {

/// Slows the uplink of one node of a healthy cluster, usually the leader, while clients write through the
/// others. All of them must be served promptly again within a bound, although the fault lasts. Returns the
/// violations. Precondition: there are at least three nodes.
std::vector<std::string> check_slow_uplink(server_cluster& cluster, random_source& rng);

} // namespace troupe::testkit::chaos
