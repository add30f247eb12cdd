#pragma once
// Chaos runs in which only one node of three has lasting trouble. Other runs can check only that the cluster
// recovers in the end. These check that the other two nodes keep serving their clients.

#include "testkit/cluster/chaos/schedule.hpp"

namespace troupe::testkit::chaos {

/// For a quarter of the seeds, replaces the setup, the faults and the requests, and sets `troubled`.
///
/// That member gets a slow or hung state machine, a hung disk, a flood of slow reads, a slow link or a wrong
/// clock. The leader sometimes restarts or transfers its leadership, and each other node has a small client.
void sometimes_trouble_one_member(schedule& plan);

/// Checks that each request at another node has succeeded within a few seconds, that the time of each
/// write is the true one, and that none was sent again while it was on its way. Returns the first violation
/// of each.
std::vector<std::string> check_progress(const networked_cluster& cluster, const schedule& plan);

} // namespace troupe::testkit::chaos
