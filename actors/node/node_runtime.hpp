#pragma once
// All of a node except its threads, sockets and files. `troupe::node` runs it on real ones, and the
// in-process cluster on simulated ones.

#include "actors/net/log_limiter.hpp"
#include "actors/node/node_actors.hpp"
#include "protocol/cluster/tcp_raft_options.hpp"

namespace troupe::actors {

/// What a `node_runtime` needs from its host, and what it tells the application. It is called on the
/// thread of Raft, and must not call back before it returns.
class node_host : public connection_host, public node_observer {
 public:
  /// Opens or creates the log. The result must be valid as long as the node's actors are.
  /// @throws disk::disk_error
  virtual storage& open_log(const disk::log_identity& identity) = 0;
  /// Called once, before the actors start. Returns null unless they are traced.
  virtual trace::recorder* open_trace(const disk::log_identity& identity) = 0;
  /// Runs a job that writes the directory, before there are actors, and passes on its exception. Meanwhile,
  /// the host may call `accept`, `submit` and `expire_early_requests`.
  virtual void await_disk(const std::function<void()>& job) { job(); }
  /// Runs a job that waits for the disk, at once or on a thread where it delays nothing.
  virtual void run_beside_log(std::function<void()> job) { job(); } // NOLINT(performance-*)
  /// While this is false, no further request is begun.
  virtual bool has_room_for_replies() { return true; }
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

struct node_runtime_setup {
  node_identity identity;
  session_id session; ///< random
  spawner raft_thread;
  spawner applier_thread;
  state_machine_factory make_state;
  troupe::actors::host host;
  raft::options raft;
  std::shared_ptr<node_meters> meters; ///< the host counts the requests
  snapshot_options snapshots = {};
  duration timeout = std::chrono::seconds(10); ///< of each request
  duration max_call_time = std::chrono::seconds(10);
  duration founding_delay = default_founding_delay; ///< a node that lists only itself has none
  /// The node's directory once more, for the applier's thread and for the jobs of `run_beside_log`. Null: the
  /// node has only one thread.
  disk::file_system* applier_files = nullptr;
  disk::file_system* witness_files = nullptr;
  step_observer after_step = nullptr;
  std::function<void(state_call)> after_call = nullptr;
};

/// Founds or joins the cluster if necessary, then spawns the actors, and passes on to them what the
/// application and the connections bring. Not thread-safe: it belongs to the thread of Raft. A failure after
/// `start` is reported to `host.fatal`, and the owner must then call `stop`.
class node_runtime final : connection_listener {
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
  /// Closes the connections, answers all callers, and asks the actors to exit. Their schedulers must keep
  /// running until they have.
  void stop(const std::string& reason);

  /// Syncs the hashes of the replies, for the next start to check, and the positions of the peers. Call at a
  /// clean stop, when the actors and the jobs no longer run.
  /// @throws disk::disk_error
  void store_checkpoint();

  /// Gives a request its ticket, its id and its deadline. From then on, its caller is sure to get an answer.
  /// The id changes if this node has none yet.
  void accept(submission& request);
  /// Passes on accepted requests, in the order of their tickets.
  void submit(std::vector<submission> requests);
  /// Answers the requests that have timed out before the node had an id.
  void expire_early_requests(const std::string& disk_problem = {});

  peer_connections& peers() { return peers_; }
  /// Null until the directory has an id.
  node_actors* actors() { return actors_ ? &*actors_ : nullptr; }
  /// Tells the peers that this node is no longer fit to lead.
  void begin_shutdown();

 private:
  struct accepted_call {
    caller_ptr caller;
    bool is_read;
  };

  void on_events(peer_events events) override;
  void on_messages(from_node messages) override;
  void on_bootstrap_request(const endpoint& from, const cluster::bootstrap_request& request) override;
  void on_bootstrap_reply(const endpoint& from, frames::bootstrap_reply reply) override;
  void on_member_seen(const endpoint& member) override;
  void on_peer_changed(const endpoint& peer) override;
  void on_table_changed() override;
  void on_removed() override;
  void on_rejected(const std::string& line) override;

  bool is_founding() const { return !actors_ && !is_stopped_ && !has_failed_; }
  void check_every_second();
  void repeat_founding_requests();
  void send_founding_requests();
  void advance_founding();
  void publish_founding_status();
  storage& open_log();
  void start_actors(storage& log);

  node_runtime_setup setup_;
  replica_id self_ = no_replica;
  node_host& host_;
  std::unique_ptr<node_state> initial_state_; ///< the user's code must not run on this thread later
  founding founding_;                         ///< only the supervisor uses it once there are actors
  peer_connections peers_;
  instant may_found_at_;
  node_status founding_status_;
  std::optional<disk::slot_file> notes_file_; ///< only the applier uses it while it runs
  std::optional<rollback_witness> witness_;
  std::optional<node_actors> actors_;
  bool is_stopped_ = false;
  bool has_failed_ = false; ///< to write its directory while it was founding

  request_ticket last_ticket_ = 0, last_ticket_without_id_ = 0;
  std::vector<accepted_call> calls_;      ///< in the order of their tickets; some have been answered
  std::size_t prune_at_ = 0;              ///< the size at which those are dropped
  std::deque<submission> early_requests_; ///< until there are actors
  net::log_limiter log_limiter_, rejection_limiter_;
};

} // namespace troupe::actors
