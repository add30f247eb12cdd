#pragma once
// All of a node except its threads, sockets and files. `troupe::node` runs it on real ones, and the
// in-process cluster on simulated ones.

#include "actors/net/log_limiter.hpp"
#include "actors/node/node_actors.hpp"
#include "actors/node/supervisor/admin_requests.hpp"
#include "actors/node/supervisor/admission.hpp"
#include "actors/node/supervisor/transfer_requests.hpp"
#include "protocol/cluster/tcp_raft_options.hpp"

namespace troupe::actors {

/// What a `node_runtime` needs from its host, and what it tells the application. It is called on the
/// thread of Raft, and must not call back before it returns.
class node_host : public connection_host {
 public:
  /// Opens or creates the log. The result must be valid as long as the node's actors are.
  /// @throws disk::disk_error
  virtual storage& open_log(const disk::log_identity& identity) = 0;
  /// Called once, before the actors start. Returns null unless they are traced.
  virtual trace::recorder* open_trace(const disk::log_identity& identity) = 0;
  /// One of these two is called once for each submission, unless the node stops first.
  virtual void on_reply(request_ticket ticket, reply result) = 0;
  virtual void on_comparison(request_ticket ticket, state_comparison result) = 0;
  /// While this is false, no further request is passed on.
  virtual bool has_room_for_replies() { return true; }
  virtual void on_status(const node_status& status) = 0;
  /// Called when the actors start, and after each change.
  virtual void on_members(const node_members& /*members*/) {}
  /// Adds a sentence about the members to the trace, if there is one.
  virtual void trace_change(const std::string& line) = 0;
  /// These two let a simulator's checkers see what Raft sends and gets.
  virtual void on_sending(replica_id /*to*/, const peer_message& /*message*/) {}
  virtual void on_receiving(const peer_events& /*events*/) {}
};

/// Returns the Raft options of a node.
raft::options node_raft_options(std::chrono::milliseconds election = cluster::default_election_timeout,
                                std::chrono::milliseconds heartbeat = cluster::default_heartbeat_interval);

/// How long empty nodes wait before they found a cluster. The members of an existing one that they do not
/// list connect within that time.
inline constexpr std::chrono::seconds default_founding_delay{2};
/// The beginning of the reason why a node stops when it has left its cluster.
inline constexpr std::string_view node_has_left = "this node has been removed from its cluster, or replaced";

struct node_runtime_setup {
  node_identity identity;
  session_id session; ///< random
  spawner raft_thread;
  spawner router_thread;
  state_machine_factory make_state;
  troupe::actors::host host;
  raft::options raft;
  router_options router = {};
  duration max_call_time = std::chrono::seconds(10);
  duration founding_delay = default_founding_delay; ///< a node that lists only itself has none
  step_observer after_step = nullptr;
  std::function<void(state_call)> after_call = nullptr;
};

/// Founds or joins the cluster if necessary, and then runs the actors. Not thread-safe: it belongs to the
/// thread of Raft. A failure after `start` is reported to `host.fatal`, and the owner must then call `stop`.
class node_runtime final : node_port, connection_listener {
 public:
  /// Creates the state machine, and examines the directory.
  /// @param files  locked by the caller; must outlive this object, as must `environment`
  /// @throws disk::disk_error, and whatever `make_state` throws
  node_runtime(node_runtime_setup setup, disk::file_system& files, node_host& environment);
  node_runtime(const node_runtime&) = delete;
  node_runtime& operator=(const node_runtime&) = delete;

  /// Dials the peers. Starts the actors if the directory has an id.
  /// @throws disk::disk_error, invariant_violation
  void start();
  /// Closes the connections, and asks the actors to exit. Their schedulers must keep running until they have.
  void stop(std::string reason);

  /// Passes on the requests, whose ids it fills in.
  void submit(std::vector<submission> requests);
  /// Answers the requests that have timed out before the node had an id.
  void expire_early_requests();
  request_id id_of(request_ticket ticket) const { return make_request_id(self_, setup_.session, ticket); }

  peer_connections& peers() { return peers_; }
  /// Null until the directory has an id.
  node_actors* actors() { return actors_ ? &*actors_ : nullptr; }
  const node_status& status() const { return status_; }
  /// Tells the peers that this node is no longer fit to lead.
  void begin_shutdown();
  /// Whether this node leads, and can reach a peer that might take over.
  bool has_transferee() const;

 private:
  /// A problem whose beginning and end are logged.
  struct logged_problem {
    const char* end_line;
    std::string text{}; ///< empty while it is absent
    flap_damper damper{std::chrono::minutes(1)};
  };

  void send(replica_id to, peer_message message) override;
  bool send_to_node(replica_id to, node_message message) override;
  void on_reply(request_ticket ticket, reply result) override;
  void on_admin_result(request_ticket ticket, admin_result result) override;
  bool may_send_requests() override { return conflict_.empty() && host_.has_room_for_replies(); }
  void on_forwarder_changed(const raft::soft_state& raft, bool is_session_open) override;
  void observe(health_monitor::observation& own) override;
  void on_health(const node_health& health) override;
  void on_members(node_members applied) override;
  void on_snapshot_outcome(snapshot_outcome outcome) override;
  void reconnect() override { peers_.reconnect(); }
  void on_state_hash(replica_id from, const state_hash& hash) override;
  void on_transfer_message(replica_id from, const transfer_request& request) override;
  void on_transfer_message(replica_id from, const transfer_declined& response) override;
  void on_entries_lost(replica_id from) override;
  std::string name_of(replica_id id) const override;
  std::vector<replica_id> reachable_members() override;

  void on_events(peer_events events) override;
  void on_messages(from_node messages) override { actors_->receive(std::move(messages)); }
  void on_bootstrap_request(const endpoint& from, const cluster::bootstrap_request& request) override;
  void on_bootstrap_reply(const endpoint& from, frames::bootstrap_reply reply) override;
  void on_member_seen(const endpoint& member) override;
  void on_peer_changed(const endpoint& peer) override;
  void on_removed() override;
  void on_rejected(const std::string& line) override;

  bool is_founding() const { return founding_ && !founding_->is_done(); }
  void repeat_founding_requests();
  void send_founding_requests();
  void advance_founding();
  void start_actors();
  /// Stops the node if the action throws.
  void use_directory(const std::function<void()>& action);

  void update_peers();
  void poll_admin_requests();

  void poll_transfers();
  transfer_declined judge_transfer(const std::string& name) const;
  std::string transferee_problem(const node_member& member) const;

  void check_every_second();
  void keep_catch_up_room();
  void set_problem(logged_problem& problem, std::string text);
  void update_status();
  void log_reachability(const node_status& next);
  member_status status_of(const node_member& member, node_role role) const;
  std::string describe_wait() const;
  std::string describe_link_to_leader() const;
  bool has_applied_own_start() const;
  std::string describe_membership() const;
  /// Returns whether it has logged the line.
  bool log_rarely(log_level level, const std::string& line);
  bool is_stopped() const { return status_.phase == node_phase::stopped; }

  node_runtime_setup setup_;
  replica_id self_ = no_replica;
  node_host& host_;
  std::unique_ptr<node_state> initial_state_; ///< the user's code must not run on this thread later
  std::optional<founding> founding_;          ///< empty after a failure
  node_members members_;                      ///< as the router has applied them
  peer_connections peers_;
  admission admission_;
  admin_requests admin_requests_;
  transfer_requests transfers_;
  std::optional<std::pair<replica_id, state_hash>> last_hash_; ///< sent again on a new connection
  instant may_found_at_;
  std::deque<submission> early_requests_; ///< until there are actors
  storage* log_ = nullptr;
  std::optional<node_actors> actors_;

  replica_id leader_ = no_replica;
  term_number term_;
  node_health health_;
  std::map<replica_id, log_index> applied_by_peer_; ///< as each has last reported it
  bool is_session_open_ = false;
  bool is_shutting_down_ = false;
  logged_problem hang_{"the state machine has returned"}, hung_disk_{"the disk has finished its write"},
      lag_{"this node has caught up"}, link_to_leader_{"this node reaches the leader again"};
  bool is_disk_full_ = false;
  std::string conflict_; ///< see `admission::describe_conflict`
  snapshot_outcome last_snapshot_;
  int checks_without_leader_ = 0;
  std::set<std::string> absent_; ///< the members of which the log has last said that they are out of reach
  bool has_left_ = false;
  node_status status_;
  net::log_limiter log_limiter_, rejection_limiter_;
};

} // namespace troupe::actors
