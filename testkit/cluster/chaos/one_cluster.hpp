#pragma once
// A chaos run of one cluster: a fault phase with client requests, then a recovery phase that checks liveness.

#include "testkit/cluster/chaos/fault_injector.hpp"
#include "testkit/cluster/chaos/run_monitor.hpp"

namespace troupe::testkit::chaos {

/// Runs the phases, once the faults and the requests are scheduled.
run_result run_phases(cluster_driver& driver, fault_injector& faults, run_monitor& monitor,
                      duration fault_phase, duration election_timeout);

/// @tparam Driver  a `cluster_driver` that also has `submit` for the plan's requests
template <class Driver>
run_result run_one_cluster(const auto& plan, const event_logger& logger, trace::recorder* recorder) {
  cluster_controls* cluster = nullptr;
  run_monitor monitor([&] { return cluster->now(); }, logger);
  const note_logger notes = [&](const std::string& text) {
    monitor.log(text);
    if (recorder)
      recorder->record_event("fault", "", text, cluster->now());
  };
  Driver driver(plan, recorder, notes);
  cluster = &driver.nodes().cluster();
  fault_injector faults(plan, driver.nodes(), notes);
  monitor.watch(driver.nodes(), "");
  monitor.schedule_requests(plan, *cluster, [&](const auto& request) { driver.submit(request); });
  return run_phases(driver, faults, monitor, plan.fault_phase, plan.setup.raft.election_timeout_max);
}

} // namespace troupe::testkit::chaos
