#pragma once
#include "actors/interfaces.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/state/exactly_once.hpp"
#include "actors/state/replicated_state.hpp"

#include <boost/container/deque.hpp>
#include <boost/container/flat_map.hpp>

#include <deque>
#include <map>
#include <optional>
#include <unordered_map>

namespace troupe::actors {

/// The router of a replica: owns the state machine and the pending client requests.
///
/// A pending request is in exactly one state: parked (no leader, or backpressure), proposed, in the log at
/// (index, term), or a read that awaits confirmation. It gets exactly one reply, or none if another leader
/// commits its entry and replies instead. A write that may still commit, or may have committed, is never
/// redirected, because the client would execute it twice.
///
/// In a node, the clients are the forwarders of all nodes. Their writes are numbered, and their reads are
/// not.
class router : public actor_base<router_actor, replica_handles> {
 public:
  struct node_settings {
    session_id session; ///< of this start
    duration max_call_time;
  };

  /// @param node  set in a node
  router(caf::actor_config& config, handles_ptr<replica_handles> actors, replica_id self,
         std::unique_ptr<exactly_once> machine, router_options options, host node_host,
         std::optional<node_settings> node = std::nullopt);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  /// For inspection by tests. Only valid while no actor is running.
  exactly_once& state() const { return *machine_; }
  std::size_t parked_count() const { return parked_.size(); }
  std::size_t in_flight_count() const;
  /// The number of pending requests, in any state.
  std::size_t pending_count() const { return pending_.size(); }
  /// When the read lease expires, on this replica's clock.
  std::optional<instant> lease_until() const { return lease_until_; }

 private:
  struct pending_write {
    log_index index; ///< 0 until Raft reports the proposal's outcome
    term_number term;
    log_index applied; ///< the applied index at the time of the proposal
    troupe::command command;
    std::optional<write_sequence> sequence;
  };
  struct request_id_hash {
    std::size_t operator()(const request_id& id) const;
  };

  /// Returns the write if it is proposed or in the log, else nullptr. Valid until the request completes.
  std::optional<pending_write>* find_write(const request_id& id);
  void on_request(node_request request);
  void on_node_request(node_request& request);
  void on_open_session(const open_session& request);
  bool is_node() const { return node_.has_value(); }
  bool is_read(const node_request& request) const;
  void flush_to_raft();
  bool try_reply_locally(node_request& request);
  void retry(node_request request);
  void route(node_request request);
  void submit(node_request request);
  bool park(node_request request);
  void drain_parked(replica_id leader);
  void request_leader_contact();

  void apply(const committed& commit);
  void apply_client_write(const raft::entry& entry, const node_request& write, bool should_reply);
  void apply_node_write(const raft::entry& entry, const node_request& write, bool should_reply);
  void apply_bookkeeping(const raft::entry& entry, bool should_reply);
  void on_admin_executed(const node_request& write);
  void publish_members();
  void reply_from_session(const node_request& write);
  void report_progress();
  void complete_write(const raft::entry& entry);
  void retry_superseded_writes();
  void retry_or_drop(const request_id& id);
  void on_install_snapshot(const install_snapshot& message);
  void write_snapshot_part();
  void on_proposal_outcome(const raft::proposal_outcome& outcome);
  void on_read_ready(const raft::read_ready& ready);
  bool try_lease_read(node_request& request);
  void on_read_rejected(const raft::rejected_read& rejected);

  void reply_to_client(client_reply reply);

  replica_id self_;
  router_options options_;
  std::optional<node_settings> node_;
  bool has_new_members_ = false; ///< the network actor has not got them yet
  term_number published_in_;     ///< the term in which Raft has got the current members; 0 if it has not
  instant reported_at_;          ///< the last `raft::apply_progress`

  raft::soft_state soft_state_;
  std::unique_ptr<exactly_once> machine_;
  replicated_state state_;
  bool is_snapshot_tick_pending_ = false;
  std::deque<node_request> parked_;
  std::size_t parked_bytes_ = 0;
  bool awaiting_leader_contact_ = false; ///< a `locate_leader` is outstanding
  instant redirected_at_;                ///< time of the last redirect
  /// All pending requests. The value is set for writes that are proposed or in the log. Iteration order must
  /// not affect behaviour.
  std::unordered_map<request_id, std::optional<pending_write>, request_id_hash> pending_;
  boost::container::flat_multimap<log_index, request_id, std::less<>,
                                  boost::container::deque<std::pair<log_index, request_id>>>
      by_index_;
  std::deque<request_id> proposed_; ///< the writes that await an outcome from Raft, in order
  term_number min_pending_term_;    ///< no pending write in the log has an earlier term
  std::map<std::uint64_t, node_request> reads_;
  std::optional<instant> lease_until_; ///< on this replica's clock
  std::uint64_t next_read_id_ = 1;
  /// Batches for the Raft actor, sent after the current message has been handled.
  raft::propose proposals_;
  read_requests read_requests_;
};

} // namespace troupe::actors
