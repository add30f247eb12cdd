#pragma once

#include "server/replication/write_forwarder.hpp"
#include "server/router/monitoring/cluster_monitor.hpp"

namespace troupe::router {

/// Proposes the writes that maintain the cluster: changed addresses, periodic checksums, and settings.
class cluster_upkeep {
 public:
  cluster_upkeep(const context& node, const cluster_monitor& monitor, replication::write_forwarder& writes)
      : context_(node), monitor_(monitor), writes_(writes) {}

  /// Proposes the new address of each member that has moved. Call once per second.
  void update_addresses();
  /// On the leader, makes all nodes compare their checksums periodically. Call once per second on every node.
  void request_checksum_if_due();

  // ---- the cluster-wide settings that no client sets

  /// Proposes those of the command line until the cluster has them all, and then warns of those that differ.
  /// Call before the first write of a client, and then periodically.
  void propose_initial_settings();
  /// Proposes the settings that have waited for the cluster version, as soon as that rises.
  void on_state_changed();
  /// Makes `node-memory` the memory of the smallest member. Call on a leader when it becomes ready, and then
  /// periodically.
  void propose_node_memory();

 private:
  const context& context_;
  const cluster_monitor& monitor_;
  replication::write_forwarder& writes_;
  bool are_initial_settings_settled_ = false;
  std::optional<std::uint32_t> postponed_at_version_; ///< set while a setting needs a higher one
  bool has_warned_of_postponement_ = false;
  log_index timed_checksum_; ///< the checksum that `checksum_at_` refers to
  instant checksum_at_ = context_.now();
};

} // namespace troupe::router
