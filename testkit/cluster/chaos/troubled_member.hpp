#pragma once
// Chaos runs in which only one node of three has lasting trouble. Other runs can check only that the cluster
// recovers in the end. These check that the other two nodes keep serving their clients.

#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::testkit::chaos {

struct node_schedule;

/// For a quarter of the seeds, replaces the setup, the faults and the requests, and sets `troubled`.
///
/// That member gets a slow or hung state machine, a hung disk, a flood of slow reads, a slow link or a wrong
/// clock. The leader sometimes restarts or transfers its leadership, and each other node has a small client.
void sometimes_trouble_one_member(node_schedule& plan);

/// Checks that each request at another node has succeeded within a few seconds, that the time of each
/// write is the true one, and that none was sent again while it was on its way. Returns the first violation
/// of each.
std::vector<std::string> check_progress(const node_cluster& cluster, const node_schedule& plan);

// ---- shared with sustained_load.hpp

/// Gives the plan nodes with the default options and good clocks, and neither faults nor requests.
void use_plain_cluster(node_schedule& plan, random_source& rng, std::size_t nodes);
/// Finds a write whose time is more than a second from the true one.
std::optional<std::string> find_wrong_time(const node_cluster& cluster);

} // namespace troupe::testkit::chaos
