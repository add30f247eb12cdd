#pragma once
// Upgrades and downgrades of nodes, as faults of a chaos run.

#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::testkit::chaos {

struct node_schedule;

/// The numbers that node_cluster gives to `cluster_setup::previous` and to `make_state`.
inline constexpr std::size_t old_program = 0, new_program = 1;

/// Adds an upgrade of each node, and some downgrades, and numbers the faults anew. A downgrade may come after
/// the cluster's version has risen. The caller sets `plan.setup.previous`.
void add_upgrades(node_schedule& plan);

/// Upgrades each node that stops because its program is too old.
class upgrade_operator {
 public:
  /// @param cluster  must outlive this object
  upgrade_operator(node_cluster& cluster, const node_schedule& plan);
  upgrade_operator(const upgrade_operator&) = delete;
  upgrade_operator& operator=(const upgrade_operator&) = delete;

  /// In a cluster without faults: if all nodes have the new program, runs until the cluster has its version.
  /// Returns a violation if it does not get it.
  std::optional<std::string> await_version();

 private:
  node_cluster& cluster_;
  std::uint32_t version_;
};

} // namespace troupe::testkit::chaos
