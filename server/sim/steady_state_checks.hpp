#pragma once
// The checks that a chaos run makes of a healthy cluster, after its faults have ended.

#include "server/sim/server_cluster.hpp"

namespace troupe::testkit::chaos {

/// Checks that deleting data always helps when the disks are full (server/docs/design/exhaustion.md).
/// Shrinks the disks of a healthy cluster, and fills them with every kind of write while single nodes fail.
/// Then deletes half of the data: no deletion may fail, and writes must work again.
/// Returns the violations. If there are any, the cluster must not run again.
///
/// Does nothing if the cluster has more than a few kilobytes of data, because it deletes only its own keys.
std::vector<std::string> check_small_disks(server_cluster& cluster, random_source rng);

/// Slows the uplink of one node of a healthy cluster, usually the leader, while clients write through the
/// others. All of them must be served promptly again within a bound, although the fault lasts. Returns the
/// violations. Precondition: there are at least three nodes.
std::vector<std::string> check_slow_uplink(server_cluster& cluster, random_source& rng);

/// Makes one node of a healthy cluster reload or halt, often the leader. The others must keep serving writes,
/// and no client of that node may wait for ever. Given more memory, it must serve again. Returns the
/// violations. Precondition: there are at least three nodes.
std::vector<std::string> check_short_memory(server_cluster& cluster, random_source& rng);

/// What slows a bulk job down, besides nodes that apply at different rates.
enum class bulk_obstacle {
  none,
  slow_applying, ///< the victim is ten times slower than the others, so the job must not wait for it
  snapshot,      ///< the job allocates far more than it sends, and a node's snapshot falls behind
  slow_snapshot, ///< the victim's disk is so slow that small writes alone keep its snapshot behind
};

/// Who has the fault of a `bulk_obstacle`.
enum class bulk_victim {
  follower,
  leader,
  all, ///< only for `slow_snapshot`. The leader takes the snapshot, and only readers need not wait
};

/// Sends a long pipeline through a random node of a healthy cluster, and checks that small requests on all
/// nodes are answered within a bound meanwhile, and that no write fails. A client above the allowance may
/// wait two seconds longer, and so may all clients until a faulty leader has handed over. Returns the
/// violations.
///
/// The job is as long as 25 windows, so it is cheap only with a lowered `server_settings::write_window`. The
/// obstacles with a snapshot need small parts to arise, and `snapshot` needs slow disks; otherwise they are
/// like `none`.
std::vector<std::string> check_bulk_job(server_cluster& cluster, bulk_obstacle obstacle, bulk_victim victim,
                                        random_source& rng);

/// Checks that the windows of all nodes become empty, once no client writes. Returns the violations.
std::vector<std::string> check_windows_are_empty(server_cluster& cluster);

} // namespace troupe::testkit::chaos
