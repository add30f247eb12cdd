#pragma once
// Chaos runs in which one node is offered a steady stream of writes, below or above what the state machines
// can execute. Other runs have too few requests to starve a snapshot, or to build up a backlog.

#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::testkit::chaos {

struct node_schedule;

/// For a tenth of the seeds, replaces the setup, the faults and the requests, and sets `loaded`.
///
/// Each `apply`, and each part of a snapshot or a backup, takes time. Another node has a small client, and
/// one takes a backup.
void sometimes_sustain_load(node_schedule& plan);

/// Watches such a run. It must be created before the run begins.
class load_checker {
 public:
  /// @param cluster  must outlive this object
  explicit load_checker(node_cluster& cluster);

  void on_backup(std::shared_ptr<const node_cluster::admin_call> call);
  /// Checks that the logs have stayed bounded, that each backup has ended in time, that the writes have
  /// succeeded or were refused, and that the small client has not waited long. Returns the first violation of
  /// each.
  std::vector<std::string> finish() const;

 private:
  void sample_logs();

  node_cluster& cluster_;
  std::optional<std::string> long_log_, slow_backup_;
};

} // namespace troupe::testkit::chaos
