#pragma once
// Proposes the cluster-wide settings that no client sets: those of the command line, and `node-memory`.

#include "server/actors/router/cluster_monitor.hpp"

namespace troupe::actors {

class settings_proposer {
 public:
  settings_proposer(const router_context& context, const cluster_monitor& monitor)
      : context_(context), monitor_(monitor) {}

  /// Proposes the initial settings until the cluster has them all, and then warns of those that differ. Call
  /// before the first write of a client, and then periodically.
  void propose_initial_settings();
  /// Call on a leader when it becomes ready, and then periodically.
  void propose_node_memory();

  output_queue<own_write> output;

 private:
  const router_context& context_;
  const cluster_monitor& monitor_;
  bool are_settled_ = false;
};

} // namespace troupe::actors
