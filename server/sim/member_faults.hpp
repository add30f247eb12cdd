#pragma once
// The faults after which a server needs a new id: removal, a lost disk, corruption and rollback. One node is
// affected at a time, which keeps a majority intact. A fault that comes due during a repair is skipped. Only
// unmounted volumes affect a majority, and they come back.

#include "server/sim/workloads.hpp"
#include "testkit/cluster/chaos/cluster_driver.hpp"

namespace troupe::testkit::chaos {

class member_faults {
 public:
  member_faults(workload_context& context, random_source rng, note_logger log);

  /// Also resets connections.
  /// @param spec  must outlive this object
  void inject(const fault& spec, replica_id target);
  void on_faults_changed(bool is_any_active) { quiet_since_ = is_any_active ? never : cluster_.now(); }
  /// Whether no other fault may occur now. A rollback is detected only if the leader survives (decision 19),
  /// and unlisted members prevent a second founding only if they connect in time (decision 32).
  bool needs_quiet() const { return needs_quiet_; }
  /// Whether all faults have been injected and repaired.
  bool is_done() const;

 private:
  task form_cluster();
  task await_membership();
  task replace(replica_id node);
  task roll_back(const fault& spec);
  task unmount_majority(const fault& spec);
  void lose_disk(replica_id node);
  void corrupt(replica_id node, std::uint64_t selector);
  bool is_quiet() const;
  bool is_founding() const;
  bool is_repairing() const { return !repair_.is_done(); }

  workload_context& context_;
  server_cluster& cluster_;
  random_source rng_;
  note_logger log_;
  instant quiet_since_; ///< `never` while a fault is active
  bool needs_quiet_ = false;
  bool has_lost_disk_ = false;   ///< while founding
  task repair_;                  ///< the latest; at first, the nodes that have to join
  std::list<task> quiet_faults_; ///< these wait until no other fault is active
};

} // namespace troupe::testkit::chaos
