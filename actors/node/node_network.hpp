#pragma once
#include "actors/node/interfaces.hpp"
#include "actors/node/supervisor/health_monitor.hpp"
#include "actors/node/supervisor/log_clock.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"
#include "protocol/ports.hpp"

#include <set>

namespace troupe::actors {

/// What the network actor of a node sends to. It is called on that actor's thread.
class node_port : public peer_link {
 public:
  /// Sends to another node, or to all, if `to` is `no_replica`. Never blocks. Returns false if it has dropped
  /// the message. Otherwise that arrives, or a `peer_connected` follows.
  virtual bool send_to_node(replica_id to, node_message message) = 0;
  /// One of these two is called once for each submission, unless the node stops first.
  virtual void on_reply(request_ticket ticket, reply result) = 0;
  virtual void on_admin_result(request_ticket ticket, admin_result result) = 0;
  /// While this is false, no further request is passed on.
  virtual bool may_send_requests() = 0;
  /// The term or the leader has changed, or the session has been opened.
  virtual void on_forwarder_changed(const raft::soft_state& raft, bool is_session_open) = 0;
  /// Fills in what the actors do not know: the space on the disk, the members, and a shutdown.
  virtual void observe(health_monitor::observation& own) = 0;
  /// Called several times per second.
  virtual void on_health(const node_health& health) = 0;
  virtual void on_members(node_members applied) = 0;
  virtual void on_snapshot_outcome(snapshot_outcome outcome) = 0;
  /// Discards all that this node has queued for its peers.
  virtual void reconnect() = 0;
  virtual void on_state_hash(replica_id from, const state_hash& hash) = 0;
  virtual void on_transfer_message(replica_id from, const transfer_request& request) = 0;
  virtual void on_transfer_message(replica_id from, const transfer_declined& response) = 0;
  virtual void on_entries_lost(replica_id from) = 0;
  virtual std::string name_of(replica_id id) const = 0;
  /// The members with which this node has working connections, and itself.
  virtual std::vector<replica_id> reachable_members() = 0;
};

/// The network actor of a node. It passes on what its peers send, and gets what its application submits to
/// the right router. It never waits for the state machine, so it also watches the node's health and its time.
class node_network : public actor_base<node_network_actor, node_handles> {
 public:
  /// @param port  must outlive the actor
  /// @param session  of this start
  /// @param voters  the initial ones
  node_network(caf::actor_config& config, handles_ptr<node_handles> handles, node_port& port,
               session_id session, std::vector<replica_id> voters, host host_callbacks)
      : actor_base(config, actor_kind::network, std::move(handles), std::move(host_callbacks)), port_(port),
        voters_(std::move(voters)), forwarder_(host_.self, session), reads_(session), stale_reads_(session),
        clock_(host_, voters_) {}
  const char* name() const override { return "network"; }
  behavior_type make_behavior() override;

 private:
  // ---- input
  void on_role_changed(const role_changed& change);
  void on_peer_event(peer_events::event& event);
  void on_message(replica_id from, node_message& message);

  // ---- as the leader
  void pass_writes_to_router();
  void ask_raft_for_index(replica_id from, const read_index_request& request);
  void on_read_indexes(const read_indexes& answers);
  void on_router_reply(client_reply& message);
  void respond(replica_id to, node_message message);
  void report_lost_responses();

  // ---- this node's requests
  void on_submission(submission& request);
  void poll_requests();
  void poll_writes(bool may_begin);
  void poll_reads(read_tracker& reads, bool may_begin);
  bool send_to_leader(node_message message);

  // ---- health
  void on_health_tick();
  void on_log_progress(const log_progress& progress);
  void publish_log_clock();

  node_port& port_;
  raft::soft_state raft_;
  std::vector<replica_id> voters_; ///< as Raft has last reported them

  forwarder forwarder_;
  read_tracker reads_, stale_reads_;
  deadline_timers timers_;
  bool was_session_open_ = false;

  std::vector<node_request> writes_; ///< for the router. They wait here until the clock is ready
  std::map<std::uint64_t, std::pair<replica_id, read_index_request>>
      index_requests_; ///< by their ids in Raft
  std::uint64_t last_index_request_ = 0;
  std::map<replica_id, responses_lost> last_received_; ///< by sender
  std::set<replica_id> lossy_peers_;                   ///< have not been sent their `responses_lost` yet

  health_monitor health_;
  raft::leader_fitness fitness_; ///< as Raft has it
  log_clock clock_;
  std::uint64_t router_steps_ = UINT64_MAX;
  instant tick_due_at_ = never;
  int stuck_ticks_ = 0; ///< since the router's last step. Unlike the time, a pause of the process adds none
  bool has_marked_stall_ = false;
};

} // namespace troupe::actors
