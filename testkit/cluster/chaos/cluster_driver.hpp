#pragma once
// The part of a chaos run that differs between programs: their nodes, their clients and the final checks.

#include "testkit/cluster/chaos/run.hpp"

namespace troupe::testkit::chaos {

/// Adds a line to the run's log and trace.
using note_logger = std::function<void(const std::string&)>;

/// The nodes of one cluster, as the fault injector and the log of a run see them.
class node_driver {
 public:
  virtual ~node_driver() = default;

  virtual cluster_controls& cluster() = 0;
  /// A printable form of a message on the network.
  virtual std::string describe_message(replica_id from, replica_id to, std::string_view bytes) const = 0;

  /// Called whenever a fault begins or ends.
  virtual void on_faults_changed(bool /*is_any_active*/) {}
  /// Called before that for each machine, to set what only this program's faults change.
  virtual void configure(replica_id) {}
  /// False while another fault would exceed what the nodes are designed to survive.
  virtual bool accepts_faults() const { return true; }
};

/// Owns a cluster whose nodes have been started, and its clients.
class cluster_driver {
 public:
  virtual ~cluster_driver() = default;

  virtual node_driver& nodes() = 0;
  /// How long a client may wait before it tries again, or learns that its request has failed.
  virtual duration longest_attempt() const = 0;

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
  /// Runs until the clients that are actors have finished, and ends them.
  virtual void finish_actors() {}
  /// Starts the requests that inspect the final state.
  virtual void submit_final_requests() = 0;
  /// Checks a healthy cluster whose nodes have caught up, and returns the violations.
  virtual std::vector<std::string> check_steady_state() { return {}; }
  /// Sets the violations that the cluster has found, the history and the request counts.
  virtual void verify(run_result& result) = 0;
};

} // namespace troupe::testkit::chaos
