#pragma once

#include "server/replication/write_forwarder.hpp"
#include "server/resp/node_status.hpp"
#include "server/router/context.hpp"

#include <map>
#include <string>

namespace troupe::router {

/// Decides which nodes are fit to lead, for every choice of a leader. Hands leadership to the first node in
/// `preferred-leaders` that has been healthy for a while
/// (server/docs/design/leadership.md#a-preferred-leader). Followers watch the nodes too, so that they can
/// explain a delay.
class leader_preference {
 public:
  leader_preference(const context& node, replication::write_forwarder& writes)
      : context_(node), writes_(writes) {}

  /// Records which nodes are healthy, and on the leader proposes a transfer if one is due. Call once per
  /// second.
  void check(const resp::cluster_status& status, wall_time log_time);
  /// Adopts a node's report that it has been too slow as the leader. Call before `is_fit`.
  void update_penalty(const resp::cluster_status::member& node);
  /// Whether a node should be chosen as the next leader.
  bool is_fit(const resp::cluster_status::member& node, const resp::cluster_status& status) const;
  /// Summarizes that for Raft. Precondition: `is_fit_to_lead` is set in the status.
  /// @param is_slow_leader  this node must hand over, but only to a fit one
  raft::leader_fitness fitness(const resp::node_status& status, bool is_slow_leader) const;
  /// Says why the leader is not the preferred one. Empty if it is, or if there is no leader or no preference.
  std::string explain(const resp::cluster_status& status, wall_time log_time) const;
  /// Makes all nodes prove their health again: the last leader may have stepped down because it has stalled.
  void on_leader_changed() { healthy_.clear(); }
  /// Resets the backoff of a peer that has begun to drain, so that planned restarts do not count as crashes.
  /// Every node proposes that, because the peer may be the leader.
  void on_peer_draining(replica_id peer);
  /// Ends the transfers of this node, which would compete with that of its shutdown.
  void on_shutdown() { is_shutting_down_ = true; }

 private:
  using member = resp::cluster_status::member;

  /// How long a node is passed over, because it has led and committed or applied too slowly. As a follower
  /// it has less to do, and may look healthy.
  struct penalty {
    term_number term; ///< of the last time
    duration length{0};
    instant end;
  };

  duration remaining_penalty(const member& node) const;
  std::string session_of(const member& node) const;
  std::string health_problem(const member& node, const resp::cluster_status& status) const;
  std::string obstacle(std::string_view name, const resp::cluster_status& status, wall_time log_time) const;

  const context& context_;
  replication::write_forwarder& writes_;
  /// Since when each node has been healthy. The key is its session, so that a restart between two checks
  /// counts.
  std::map<std::string, instant> healthy_;
  std::map<std::string, penalty> penalties_; ///< by name, so that they outlast a restart of that node
  bool is_shutting_down_ = false;
};

} // namespace troupe::router
