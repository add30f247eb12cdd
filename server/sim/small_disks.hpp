#pragma once
// Checks that deleting data always helps when the disks are full (server/docs/design/exhaustion.md).

#include "server/sim/server_cluster.hpp"

namespace troupe::testkit {

/// Shrinks the disks of a healthy cluster, and fills them with every kind of write while single nodes fail.
/// Then deletes half of the data: no deletion may fail, and writes must work again.
/// Returns the violations. If there are any, the cluster must not run again.
///
/// Does nothing if the cluster has more than a few kilobytes of data, because it deletes only its own keys.
std::vector<std::string> check_small_disks(server_cluster& cluster, random_source rng);

} // namespace troupe::testkit
