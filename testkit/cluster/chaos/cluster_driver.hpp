#pragma once
// The part of a chaos run that differs between course replicas and servers: clients, membership changes and
// the final checks. The faults, the phases and the shrinker are shared.

#include "testkit/cluster/chaos/run.hpp"

#include <memory>
#include <set>

namespace troupe::testkit::chaos {

/// Adds a line to the run's log and trace.
using note_logger = std::function<void(const std::string&)>;

/// The nodes of one cluster, as the fault injector and the log of a run see them.
class node_driver {
 public:
  virtual ~node_driver() = default;

  virtual virtual_cluster& cluster() = 0;
  virtual network_links& network() = 0;
  virtual void on_delivery_status(virtual_network::status_hook hook) = 0;
  /// A printable form of a message that was passed to that hook.
  virtual std::string describe_message(replica_id from, replica_id to, std::string_view bytes) const = 0;

  /// Injects a membership change, or an event that only this kind of node knows.
  virtual void inject(const fault& spec, const std::vector<replica_id>& targets) = 0;
  /// Called whenever a fault begins or ends.
  virtual void on_faults_changed(bool /*is_any_active*/) {}
  /// Only nodes have state machines that take time.
  virtual void set_call_times(replica_id /*id*/, call_times /*times*/) {}
  /// False while another fault would exceed what the nodes are designed to survive.
  virtual bool accepts_faults() const { return true; }
};

/// Owns a cluster whose nodes have been started, and its clients.
class cluster_driver {
 public:
  virtual ~cluster_driver() = default;

  virtual node_driver& nodes() = 0;
  /// @param request  must outlive the driver
  virtual void submit(const planned_request& request) = 0;

  // ---- recovery

  /// Starts the requests that must succeed without these nodes, unless the earlier requests serve as such.
  virtual void submit_probes(const std::set<replica_id>& /*faulty*/) {}
  virtual std::size_t pending_probes() { return pending_requests(); }
  /// The number of requests that must still complete once all faults have ended.
  virtual std::size_t pending_requests() = 0;
  /// Mends what the end of the faults has not, and returns the violations.
  virtual std::vector<std::string> repair() { return {}; }
  /// Runs until every node is a voter. Returns false at `deadline` or on an invariant violation.
  virtual bool restore_membership(instant deadline) = 0;
  /// Starts the requests that inspect the final state.
  virtual void submit_final_requests() = 0;
  /// Whether a slow state machine still lacks entries that its node has committed.
  virtual bool is_applying() const { return false; }
  /// Checks a healthy cluster whose nodes have caught up, and returns the violations.
  virtual std::vector<std::string> check_steady_state() { return {}; }
  /// Sets the violations that the cluster has found, the history and the request counts.
  virtual void verify(run_result& result) = 0;
};

/// Creates the driver of a run. The schedule must outlive the driver.
using driver_factory = std::unique_ptr<cluster_driver>(const schedule&, trace::recorder*, note_logger);
driver_factory make_replica_driver;
driver_factory make_node_driver;

/// Implements `target::run` for a schedule without shards.
run_result run_one_cluster(const schedule& plan, const event_logger& logger, trace::recorder* recorder,
                           driver_factory& make_driver);

} // namespace troupe::testkit::chaos
