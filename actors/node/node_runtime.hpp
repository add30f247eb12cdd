#pragma once
// All of a node except its threads, sockets and files. `troupe::node` runs it on real ones, and the
// in-process cluster on simulated ones.

#include "actors/net/log_limiter.hpp"
#include "actors/node/admin_requests.hpp"
#include "actors/node/admission.hpp"
#include "actors/replica.hpp"
#include "protocol/cluster/tcp_raft_options.hpp"

namespace troupe::actors {

/// What a `node_runtime` needs from the machine, and what it tells the application. It is called on the
/// thread of Raft, and must not call back before it returns.
class node_host : public connection_host {
 public:
  /// Opens or creates the log. The result must be valid as long as the node's actors are.
  /// @throws disk::disk_error
  virtual storage& open_log(const disk::log_identity& identity) = 0;
  /// Called once, before the actors start. Returns null unless they are traced.
  /// @throws std::runtime_error
  virtual trace::recorder* open_trace(const disk::log_identity& identity) = 0;
  /// One of these two is called once for each submission, unless the node stops first.
  virtual void on_reply(request_ticket ticket, reply result) = 0;
  virtual void on_comparison(request_ticket ticket, state_comparison result) = 0;
  /// While this is false, no further request is sent to the leader.
  virtual bool has_room_for_replies() { return true; }
  virtual void on_status(const node_status& status) = 0;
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
  actors::host host;
  raft::options raft;
  router_options router = {};
  duration max_call_time = std::chrono::seconds(10);
  duration founding_delay = default_founding_delay; ///< a node that lists only itself has none
  step_observer after_step = nullptr;
};

/// Founds or joins the cluster if necessary, and then runs a `replica`. Not thread-safe: it belongs to the
/// thread of Raft. A failure after `start` is reported to `host.fatal`, and the owner must then call `stop`.
class node_runtime final : node_port, connection_listener {
 public:
  /// Creates the state machine, and examines the directory.
  /// @param files  locked by the caller; must outlive this object, as must `machine`
  /// @throws disk::disk_error, and whatever `make_state` throws
  node_runtime(node_runtime_setup setup, disk::file_system& files, node_host& machine);
  node_runtime(const node_runtime&) = delete;
  node_runtime& operator=(const node_runtime&) = delete;

  /// Dials the peers. Starts the replica if the directory has an id.
  /// @throws disk::disk_error, invariant_violation
  void start();
  /// Closes the connections, and asks the actors to exit. Their schedulers must keep running until they have.
  void stop(std::string reason);

  /// Passes on the requests, whose ids it fills in.
  void submit(std::vector<submission> requests);
  request_id id_of(request_ticket ticket) const { return make_request_id(self_, setup_.session, ticket); }

  peer_connections& peers() { return peers_; }
  /// Null until the directory has an id.
  actors::replica* replica() { return replica_ ? &*replica_ : nullptr; }
  const node_status& status() const { return status_; }
  /// Whether this node leads, and can reach a peer that might take over.
  bool can_hand_over() const;

 private:
  void send(replica_id to, peer_message message) override;
  void send_to_node(replica_id to, node_message message) override;
  void on_reply(request_ticket ticket, reply result) override;
  bool may_send_requests() override { return conflict_.empty() && machine_.has_room_for_replies(); }
  void on_forwarder_changed(replica_id leader, bool is_session_open) override;
  void on_router_progress() override;
  void on_members(node_members applied) override;
  void on_state_hash(replica_id from, const state_hash& hash) override;
  void on_entries_lost(replica_id from) override;
  std::vector<replica_id> reachable_members() override;

  void on_events(peer_events events) override;
  void on_messages(from_node messages) override { replica_->receive(std::move(messages)); }
  void on_bootstrap_request(const endpoint& from, const cluster::bootstrap_request& request) override;
  void on_bootstrap_answer(const endpoint& from, frames::bootstrap_answer answer) override;
  void on_member_seen(const endpoint& member) override;
  void on_peer_changed(const endpoint& peer) override;
  void on_removed() override;
  void on_rejected(const std::string& line) override;

  bool is_founding() const { return founding_ && !founding_->is_done(); }
  void repeat_founding_requests();
  void send_founding_requests();
  void advance_founding();
  void start_replica();
  /// Stops the node if the action throws.
  void use_directory(const std::function<void()>& action);

  void update_peers();
  void poll_admin_requests();
  std::string name_of(replica_id id) const;

  void check_every_second();
  void update_status();
  std::string describe_wait() const;
  std::string describe_trouble();
  std::string describe_membership() const;
  void log_rarely(log_level level, const std::string& line);
  bool is_stopped() const { return status_.phase == node_phase::stopped; }

  node_runtime_setup setup_;
  replica_id self_ = no_replica;
  node_host& machine_;
  std::unique_ptr<exactly_once> initial_state_; ///< the user's code must not run on this thread later
  std::optional<founding> founding_;            ///< empty after a failure
  node_members members_;                        ///< as the router has applied them
  peer_connections peers_;
  admission admission_;
  admin_requests admin_requests_;
  std::optional<std::pair<replica_id, state_hash>> last_hash_; ///< sent again on a new connection
  instant may_found_at_;
  std::deque<submission> early_requests_; ///< until there is a replica
  storage* log_ = nullptr;
  std::optional<actors::replica> replica_;

  replica_id leader_ = no_replica;
  bool is_session_open_ = false;
  unsigned silent_checks_ = 0; ///< since the router's last sign of life
  std::string trouble_;        ///< as of the last check
  std::string conflict_;       ///< see `admission::describe_conflict`
  bool has_left_ = false;
  node_status status_;
  net::log_limiter log_limiter_, rejection_limiter_;
};

} // namespace troupe::actors
