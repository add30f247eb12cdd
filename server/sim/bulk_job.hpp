#pragma once

#include "server/sim/server_cluster.hpp"

namespace troupe::testkit::chaos {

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
