#pragma once
// The nodes of one server cluster in a chaos run, with the faults that only servers know.
//
// After a removal, a lost disk, corruption or a rollback, a server needs a new id. One node loses its data
// at a time, which keeps a majority intact, but several may be removed at once. A fault that comes due during
// a repair is skipped. Only unmounted volumes affect a majority, and they come back.

#include "server/sim/workloads.hpp"
#include "testkit/cluster/chaos/cluster_driver.hpp"

namespace troupe::testkit::chaos {

class server_nodes final : public node_driver {
 public:
  server_nodes(workload_context& context, random_source rng, note_logger log);

  server_cluster& cluster() override { return cluster_; }
  network_links& network() override { return cluster_.network(); }
  void on_delivery_status(virtual_network::status_hook hook) override {
    cluster_.streams().on_delivery_status(std::move(hook));
  }
  std::string describe_message(replica_id from, replica_id to, std::string_view bytes) const override;

  /// @param spec  must outlive this object
  void inject(const fault& spec, const std::vector<replica_id>& targets) override;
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

 private:
  void upgrade_from(replica_id target);
  task form_cluster();
  task await_membership();
  task replace(replica_id node);
  task replace_several();
  bool may_replace_several() const;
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
  std::list<task> copies_;
};

} // namespace troupe::testkit::chaos
