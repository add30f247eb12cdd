#pragma once
// Injects and ends the faults of a schedule.

#include "testkit/cluster/chaos/cluster_driver.hpp"

#include <list>
#include <optional>
#include <set>

namespace troupe::testkit::chaos {

/// Applies a loss, duplicate, delay or throttle fault to a link. Other kinds have no effect.
void degrade(link_quality& params, const fault& spec);

class fault_injector {
 public:
  /// Schedules all faults, relative to the cluster's current time. The arguments must outlive the injector.
  fault_injector(const schedule& plan, node_driver& driver, note_logger log);
  fault_injector(const fault_injector&) = delete;
  fault_injector& operator=(const fault_injector&) = delete;

  /// Ends all faults except the persistent one. If there is one, returns the nodes that the cluster must do
  /// without.
  std::optional<std::set<replica_id>> end_fault_phase();
  void heal_all();

 private:
  struct active_fault {
    const fault* spec;
    std::vector<replica_id> targets;
  };

  void inject(const fault& spec);
  void begin_fault(const fault& spec, const std::vector<replica_id>& targets);
  bool is_active(const fault& spec) const;
  void stop_node(const fault& spec, replica_id id);
  void crash_in_write(const fault& spec, replica_id id);
  void end_fault(std::list<active_fault>::iterator active);
  void restart(const fault& spec, replica_id id);
  void repair(const fault& spec, replica_id id);
  void apply_active_faults();
  void configure_nodes();
  void configure_network();
  void apply_partition(const fault& spec, const std::vector<replica_id>& targets);

  const schedule& schedule_;
  node_driver& driver_;
  virtual_cluster& cluster_;
  note_logger log_;
  std::list<active_fault> active_;
  bool has_ended_ = false; ///< the fault phase is over
};

} // namespace troupe::testkit::chaos
