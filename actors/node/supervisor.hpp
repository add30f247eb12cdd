#pragma once
#include "actors/node/interfaces.hpp"
#include "actors/node/supervisor/admin_requests.hpp"
#include "actors/node/supervisor/laggard_watch.hpp"
#include "actors/node/supervisor/log_clock.hpp"
#include "actors/node/supervisor/snapshot_requests.hpp"
#include "actors/node/supervisor/status_keeper.hpp"
#include "actors/node/supervisor/transfer_requests.hpp"
#include "actors/node/supervisor/upgrade_tracker.hpp"
#include "actors/runtime/actor_base.hpp"

namespace troupe::actors {

/// What a node tells its application. It is called on the thread of Raft.
class node_observer {
 public:
  virtual ~node_observer() = default;
  virtual void on_status(const node_status& status) = 0;
  /// Called when the actors start, and after each change.
  virtual void on_members(const node_members& /*members*/) {}
  /// Adds a sentence about the members to the trace, if there is one.
  virtual void trace_change(const std::string& line) = 0;
};

/// The beginning of the reason why a node stops when it has left its cluster.
inline constexpr std::string_view node_has_left = "this node has been removed from its cluster, or replaced";

/// The actor that watches a node's health and time, changes its members and its leader, and keeps its status.
/// No write or read passes through it, and it never waits for the state machine.
class supervisor : public actor_base<supervisor_actor, node_handles> {
 public:
  /// The references must outlive the actor.
  supervisor(caf::actor_config& config, handles_ptr<node_handles> handles, node_view node,
             founding& directory, node_observer& application, duration timeout, duration max_call_time,
             host services);
  const char* name() const override { return "supervisor"; }
  behavior_type make_behavior() override;

 private:
  void on_message(replica_id from, const supervisor_message& message);
  void on_role_changed(const raft::soft_state& raft);
  void on_connected(replica_id peer);
  void send_to(replica_id to, supervisor_message message);
  void publish_status();

  // ---- health and time
  log_index applied() const { return {actors_->gauge.applied.load(std::memory_order_relaxed)}; }
  void on_health_tick();
  void on_log_progress(const log_progress& progress);
  log_room_request room_to_keep() const;
  void publish_conditions();

  // ---- upgrades
  void on_replies(const replies_changed& change);
  void pass_to_applier(replica_id from, computed_replies message);
  void publish_programs();
  bool is_replay_compared() const;
  void propose_upgrades();

  // ---- members
  void on_members(members_changed& change);
  void publish_desired_members();
  void on_join_request(const join_request& join);
  void on_removed();
  void on_admin_call(const submission& call);
  void poll_admin_requests();

  // ---- leadership transfers
  void poll_transfers();
  void on_transfer_request(replica_id from, const transfer_request& request);

  node_view node_;
  founding& directory_;
  node_observer& application_;
  duration max_call_time_;
  admission admission_{node_.identity, node_.members, node_.connections};
  status_keeper status_{node_, admission_, host_, max_call_time_};

  log_progress log_;
  instant committed_at_; ///< when the commit index has last advanced, or reached the end of the log
  instant led_at_;       ///< when this node has last known a leader
  term_number led_term_; ///< that leader's
  health_monitor health_;
  laggard_watch laggards_;
  raft::leader_fitness fitness_; ///< as Raft has it
  log_clock clock_{host_, log_.voters};
  bool is_time_wanted_ = false;
  bool can_commit_ = true; ///< see `node_conditions`
  bool is_shutting_down_ = false;
  std::uint64_t ticks_ = 0;
  instant tick_due_at_ = never;
  std::uint64_t applier_steps_ = UINT64_MAX;
  int stalled_ticks_ = 0; ///< in a row, at which the log has waited for space
  int stuck_ticks_ = 0; ///< since the applier's last step. Unlike the time, a pause of the process adds none

  term_number members_term_; ///< of the last entry in `node_.members`
  admin_requests admin_requests_;
  transfer_requests transfers_;
  snapshot_requests snapshots_;
  upgrade_tracker upgrades_{node_, log_};
  std::optional<std::pair<replica_id, state_hash>> last_hash_; ///< sent again on a new connection
};

} // namespace troupe::actors
