#pragma once
// The router of a server node. Its clients stay connected across leader changes, and their commands execute
// exactly once and in order.

#include "actors/router/replicated_state.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/server_timeouts.hpp"
#include "protocol/cluster/admission_filter.hpp"
#include "protocol/cluster/cluster_clock.hpp"
#include "protocol/cluster/cluster_state.hpp"
#include "protocol/cluster/outbox.hpp"
#include "protocol/cluster/read_queue.hpp"
#include "protocol/cluster/session.hpp"
#include "protocol/histogram.hpp"

#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace troupe::actors {

struct server_router_options {
  snapshot_options snapshots = {};
  /// Backpressure: limits the writes in flight to the leader. Further writes queue in the outbox, in order.
  cluster::outbox::window backpressure_window = {8'192, 32 << 20};
  /// After this long without a quorum, clients get an error.
  duration request_timeout = server_timeouts{}.request;
  /// After this long without a response, requests to the leader are retransmitted.
  duration retransmit_timeout = std::chrono::seconds(1);
  /// Limits one client's large replies per batch. Replies over the limit become errors, except the first.
  std::size_t max_client_reply_batch_bytes = SIZE_MAX;
  /// The same for all clients together.
  std::size_t max_reply_batch_bytes = SIZE_MAX;
};

/// Forwards client writes to the leader and replies once they are applied locally. A read waits until its
/// client's earlier writes are applied and the applied index has reached the read index (Raft thesis 6.4). On
/// the leader, the router also proposes the writes that peers forward.
class server_router : public actor_base<server_router_actor> {
 public:
  /// @param session  prefix of all request ids from this node, including the trailing `/`; unique per
  ///   incarnation
  server_router(caf::actor_config& config, actor_handles_ptr actors, cluster::peer_info self,
                std::string session, std::unique_ptr<cluster::cluster_state> state,
                server_router_options options, host node_host);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  // ---- Accessors. Only valid on the router's thread, while no actor is running.

  const cluster::cluster_state& cluster() const { return cluster_; }
  /// The committed Raft configuration.
  const raft::configuration& configuration() const { return configuration_; }
  /// All nodes that need a connection, including this one.
  std::vector<cluster::peer_info> contacts() const;
  const raft::soft_state& soft_state() const { return soft_state_; }
  /// How long a command waits while nothing commits, including the extension for high latency.
  duration request_timeout() const { return options_.request_timeout + timeout_extension_; }
  log_index applied() const { return state_.applied(); }
  /// The most recent state checksum; see TROUPE CHECKSUM.
  const cluster::state_checksum& last_checksum() const { return state_.last_checksum(); }
  /// Latency of local clients' writes, from arrival until they are applied here.
  const histogram& write_latency() const { return write_latency_; }
  /// Time to apply each batch of committed entries.
  const histogram& apply_latency() const { return apply_latency_; }
  /// Cluster time since 1970, at a current reading of the monotonic clock.
  std::chrono::microseconds unix_time(instant at) const { return clock_.unix_time(clock_context(at)); }

 private:
  struct pending_read_index {
    replica_id from;
    std::uint64_t id;
  };
  struct pending_proposal {
    replica_id from;
    std::uint64_t round;
    std::uint64_t sequence; ///< the write's sequence number; 0 if it has none
  };
  struct timekeeping {
    instant next_poll;
    std::vector<instant> timers; ///< pending `expiry_tick` messages, the earliest last
    term_number leader_term;     ///< the last term in which `become_leader` was called
    std::optional<std::chrono::microseconds> published_origin; ///< last sent to Raft
    bool is_entry_requested = false; ///< `advance_time` was sent, and nothing has committed since
    std::set<replica_id> skewed;     ///< nodes whose clocks have been warned about
  };

  bool is_leader() const { return soft_state_.leader == self_.id; }
  std::string_view session_name() const { return cluster::session_of(session_); }
  void flush_batches();
  void on_role_changed(const raft::soft_state& state);

  // local clients
  void on_request(client_request& request, instant now);
  void start_read(client_request request, instant arrived_at);
  bool try_lease_read(const client_request& request);
  void forward_writes();
  void retransmit_writes();
  void send_to_leader(std::vector<client_request> writes);
  void on_forward_rejected(std::uint64_t round);
  void maybe_request_read_index();
  void request_read_index(std::uint64_t id);
  void on_read_index_response(const cluster::read_index_response& response);
  void serve_reads();
  void arm_timeout_timer();
  void check_timeouts();
  void fail_pending(instant cutoff);
  void fail_pending(cluster::outbox::write pending, bool may_take_effect);

  // applying the log
  void apply(const committed& commit);
  bool apply(const raft::entry& entry);
  std::vector<client_request> take_reads_before_first_write();
  void on_local_write_applied(const client_request& request, std::string reply);
  void on_install_snapshot(const install_snapshot& message);
  void stop_on_unsupported_version();
  void change_configuration(const raft::configuration& config);
  void update_session();
  void publish_members();
  void write_snapshot_chunk();

  // time
  wall_time log_time() { return clock_.log_time(now()); }
  cluster::cluster_clock::context clock_context(instant at) const;
  void poll_clocks();
  bool prepare_leader_clock();
  void apply_adjustment(const cluster::cluster_clock::adjustment& adjustment);
  void log_clock_skew();
  void publish_log_clock();
  instant request_expiry();
  void arm_expiry_timer();

  // peer messages and leader duties
  void on_peer_message(from_peer& message);
  void on_forward_request(replica_id from, cluster::forward_request message);
  void propose_deferred();
  void log_replacement(replica_id old_id);
  void reject_forward(replica_id from, std::uint64_t round);
  void on_proposal_outcome(const raft::proposal_outcome& outcome);
  void on_read_index_request(pending_read_index request);
  void on_read_ready(const raft::read_ready& ready);

  void queue_reply(const request_id& id, std::string reply);
  void send_to_peer(replica_id to, cluster::message message) {
    to_peers_.messages.push_back({to, std::move(message)});
  }

  cluster::peer_info self_;
  std::string session_;
  server_router_options options_;
  replicated_state state_;
  cluster::cluster_state& cluster_; ///< owned by `state_`
  raft::soft_state soft_state_;
  raft::configuration configuration_;
  std::uint64_t configuration_changes_ = 0;

  cluster::outbox outbox_;
  cluster::read_queue reads_{cluster::initial_request_id(session_)};
  bool session_open_ = false;                                   ///< this node's session is committed
  bool session_opening_ = false;                                ///< `.open` was sent to the leader
  std::uint64_t round_ = cluster::initial_request_id(session_); ///< counts up with each retransmission
  std::uint64_t rejected_round_ = 0;
  instant last_progress_at_; ///< when a forwarded write was last sent or applied; drives retransmission
  instant read_index_sent_at_;
  duration timeout_extension_{0};
  std::optional<instant> lease_until_; ///< on this replica's clock
  bool timeout_timer_armed_ = false;   ///< a `timeout_tick` is pending
  std::string stop_reason_;            ///< non-empty if the node is about to stop
  std::vector<instant> arrivals_;      ///< arrival times of the writes being applied
  histogram write_latency_, apply_latency_;

  // Leader state.
  bool leader_ready_ = false; ///< earlier terms are applied, and the clock is ready
  cluster::admission_filter admission_;
  std::vector<std::pair<replica_id, cluster::forward_request>>
      deferred_;                                                     ///< received before the leader was ready
  std::deque<pending_proposal> pending_proposals_;                   ///< awaiting an outcome from Raft
  std::map<replica_id, std::uint64_t> rejected_rounds_;              ///< the last rejected round of each node
  std::map<std::uint64_t, pending_read_index> pending_read_indexes_; ///< awaiting confirmation from Raft
  std::uint64_t last_read_id_ = 0;
  std::uint64_t network_members_version_ = UINT64_MAX; ///< membership version last sent to the network actor
  std::uint64_t raft_members_version_ = UINT64_MAX;    ///< membership version last sent to the Raft actor

  instant last_applied_at_; ///< when an entry or a snapshot was last applied
  cluster::cluster_clock clock_{self_.id};
  timekeeping time_;

  // Output batches, sent after the current message has been handled.
  propose proposals_;
  read_requests read_requests_;
  send_replies replies_;
  std::map<std::string, std::size_t> large_reply_bytes_; ///< per client, within `replies_`
  std::size_t total_large_reply_bytes_ = 0;
  to_peers to_peers_;
};

} // namespace troupe::actors
