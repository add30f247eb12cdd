#pragma once

#include "server/sim/server_cluster.hpp"

namespace troupe::testkit::chaos {

/// Makes one node of a healthy cluster reload or halt, often the leader. The others must keep serving writes,
/// and no client of that node may wait for ever. Given more memory, it must serve again. Returns the
/// violations. Precondition: there are at least three nodes.
std::vector<std::string> check_short_memory(server_cluster& cluster, random_source& rng);

} // namespace troupe::testkit::chaos
