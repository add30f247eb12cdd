#pragma once

#include "server/replication/write_forwarder.hpp"
#include "server/router/member_table.hpp"

namespace troupe::router {

/// Proposes the writes that maintain the cluster: changed addresses, periodic checksums, and settings.
class cluster_upkeep {
 public:
  cluster_upkeep(const context& node, const member_table& members, replication::write_forwarder& writes)
      : context_(node), members_(members), writes_(writes) {}

  /// Proposes the new address of each member that has moved. Call once per second.
  void update_addresses();
  /// On the leader, makes all nodes compare their checksums periodically. Call once per second on every node.
  void request_checksum_if_due();

  // ---- the cluster-wide settings that no client sets

  /// Proposes those of the command line until the cluster has them all, and then warns of those that differ.
  /// Call before the first write of a client, and then periodically.
  void propose_initial_settings();
  /// Makes `node-memory` the memory of the smallest member. Call on a leader when it becomes ready, and then
  /// periodically.
  void propose_node_memory();

 private:
  const context& context_;
  const member_table& members_;
  replication::write_forwarder& writes_;
  bool are_initial_settings_settled_ = false;
  log_index timed_checksum_; ///< the checksum that `checksum_at_` refers to
  instant checksum_at_ = context_.now();
};

} // namespace troupe::router
