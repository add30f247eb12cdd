#pragma once

#include "testkit/cluster/application/actor_scheduler.hpp"
#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::testkit {

/// A user's actors on the nodes of a cluster. Each start of a node is a process of the scheduler.
class simulated_application {
 public:
  /// The requests of a node's actors are those of a client whose id is this plus the node's.
  static constexpr replica_id first_node_client{0xF000};

  simulated_application(node_cluster& cluster, start_function on_start, duration longest_delay)
      : cluster_(cluster), on_start_(std::move(on_start)), scheduler_(cluster.internals(), longest_delay) {}

  actor_scheduler& scheduler() { return scheduler_; }
  /// Returns what the node's latest start has offered. Throws `usage_error` if it has had none.
  const entry_point& entry_of(replica_id id, call_name call = "gateway") const;
  /// Ends all actors, and spawns no more.
  void stop();

  // ---- what happens to the nodes
  void on_start(machine& host);
  void on_status(replica_id id);
  void on_crash(replica_id id);

 private:
  class calls;
  struct started_node {
    actor_scheduler::process* process = nullptr;
    std::shared_ptr<calls> node{};
    entry_point entry{};
  };

  node_cluster& cluster_;
  start_function on_start_;
  bool is_stopped_ = false;
  std::map<replica_id, started_node> nodes_;
  actor_scheduler scheduler_;
};

} // namespace troupe::testkit
