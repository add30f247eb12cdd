#pragma once
// Changes the members of a cluster of nodes in a chaos run, as an operator would.

#include "testkit/cluster/chaos/fault_injector.hpp"
#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::testkit::chaos {

class member_changes {
 public:
  /// @param cluster  must outlive this object
  explicit member_changes(node_cluster& cluster)
      : cluster_(cluster), max_machines_(cluster.ids().size() + 2) {}

  /// See `node_membership_fault`.
  void change(const injected_fault& spec, member_role role);
  /// Copies the target's directory. When the fault ends, it puts that back if all others are witnesses, and
  /// replaces the disk once the node has stopped.
  void roll_back(const injected_fault& spec);
  /// Runs until every machine has a member, and Raft's configuration is final. Returns false at `deadline` or
  /// on a violation.
  bool restore(instant deadline);
  /// Calls `compare_states` in a cluster without faults, and returns the violations.
  std::vector<std::string> check_agreement();

 private:
  /// Adds a removed node with an empty disk, or else a new machine.
  void add();
  void replace_disk(replica_id id);
  void await_refusal(std::uint64_t incarnation);
  bool survives_loss_of(replica_id id) const;
  bool has_pending_removal() const;
  bool is_restored() const;

  node_cluster& cluster_;
  std::size_t max_machines_;
  replica_id rolled_back_ = no_replica; ///< until it has a new disk. Meanwhile the members do not change
  std::vector<std::shared_ptr<const node_cluster::admin_call>> removals_;
};

} // namespace troupe::testkit::chaos
