#pragma once
// The nodes of one server cluster in a chaos run, and how they suffer the faults of server_faults.hpp.
//
// After a removal, a lost disk, corruption or a rollback, a server needs a new id. One node loses its data
// at a time, which keeps a majority intact, but several may be removed at once. A fault that comes due during
// a repair is skipped. Only unmounted volumes affect a majority, and they come back.

#include "server/sim/redis_client.hpp"
#include "testkit/cluster/chaos/fault_injector.hpp"

namespace troupe::testkit::chaos {

class server_nodes final : public node_driver {
 public:
  server_nodes(server_cluster& cluster, random_source rng, note_logger log);

  server_cluster& cluster() override { return cluster_; }
  std::string describe_message(replica_id from, replica_id to, std::string_view bytes) const override;

  void on_faults_changed(bool is_any_active) override {
    quiet_since_ = is_any_active ? never : cluster_.now();
  }
  /// A rollback is detected only if the leader survives (server/docs/design/membership.md), and unlisted
  /// members prevent a second founding only if they connect in time (server/docs/design/membership.md).
  bool accepts_faults() const override { return !needs_quiet_; }
  /// Whether all faults have been injected and repaired, and every node is a voter.
  bool is_restored() const;
  /// Adds the requests that these nodes have received to the result's counts.
  void count_requests(run_result& result) const;

  // ---- faults

  /// Keeps a fault that takes its own course. `is_restored` waits for its end.
  void add(task course) { courses_.push_back(std::move(course)); }
  void reset_connections(const injected_fault& spec);
  void silence_connections(replica_id id, bool is_inbound);
  void change_membership(const injected_fault& spec, member_role role);
  void corrupt(const injected_fault& spec, std::uint64_t selector);
  void upgrade_from(replica_id target);
  /// These two wait until no other fault is active.
  task roll_back(const injected_fault& spec);
  task unmount_majority(const injected_fault& spec);

 private:
  task form_cluster();
  task await_membership();
  task replace(replica_id node);
  task replace_several();
  bool may_replace_several() const;
  void lose_disk(replica_id node);
  bool is_quiet() const;
  bool is_founding() const;
  bool has_peers() const { return cluster_.ids().size() >= 3; }
  bool is_repairing() const { return !repair_.is_done(); }

  server_cluster& cluster_;
  random_source rng_;
  note_logger log_;
  delay poll_{cluster_, std::chrono::milliseconds(100)}; ///< between two looks at a repair
  instant quiet_since_;                                  ///< `never` while a fault is active
  bool needs_quiet_ = false;
  bool has_lost_disk_ = false; ///< while founding
  task repair_;                ///< the latest; at first, the nodes that have to join
  std::list<task> courses_;
};

/// Copies the directories of these nodes, and runs them as a cluster of their own, which also sends to the
/// original. It may first be kept apart for long enough to elect a leader. The copies do not look for their
/// originals at startup, so only the `identity_guard`s of the original cluster protect it.
task run_copies(server_cluster& original, std::vector<replica_id> nodes, random_source rng, note_logger log);

} // namespace troupe::testkit::chaos
