#pragma once
#include "actors/interfaces.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/state/exactly_once.hpp"
#include "actors/state/replicated_state.hpp"

#include <deque>
#include <flat_map>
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
class router : public actor_base<router_actor, replica_handles> {
 public:
  /// @param state  executes the requests, and recognizes duplicates
  router(caf::actor_config& config, handles_ptr<replica_handles> actors, replica_id self,
         std::unique_ptr<exactly_once> state, router_options options, host host_callbacks);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  /// For inspection by tests. Only valid while no actor is running.
  wrapped_state& state() const { return *state_; }
  std::size_t parked_count() const { return parked_.size(); }
  std::size_t in_flight_count() const;
  /// The number of pending requests, in any state.
  std::size_t pending_count() const { return pending_.size(); }
  /// When the read lease expires, on this replica's clock.
  std::optional<instant> lease_until() const { return lease_until_; }

 private:
  struct routed_request {
    request_id id;
    troupe::command command;     ///< empty for a write
    raft::entry_data entry = {}; ///< what a write puts into the log; empty for a read
    bool is_read() const { return entry.size() == 0; }
  };
  struct pending_write {
    log_index index; ///< 0 until Raft reports the proposal's outcome
    term_number term;
    log_index applied; ///< the applied index at the time of the proposal
    raft::entry_data entry;
  };
  struct request_id_hash {
    std::size_t operator()(const request_id& id) const;
  };

  // ---- routing
  void on_role_changed(const role_changed& change);
  void on_request(client_request request);
  bool try_reply_locally(const routed_request& request);
  void retry(routed_request request);
  void route(routed_request request);
  void request_leader_contact();
  void submit(routed_request request);
  void flush_to_raft();
  bool park(routed_request request);
  void drain_parked(replica_id leader);

  // ---- writes
  /// Returns the write if it is proposed or in the log, else nullptr. Valid until the request completes.
  std::optional<pending_write>* find_write(const request_id& id);
  bool is_proposed(const request_id& id) { return find_write(id) != nullptr; }
  bool reply_to_duplicate(const request_id& id);
  void on_proposal_outcome(const raft::proposal_outcome& outcome);
  void apply(const committed& commit);
  void execute(const raft::entry& entry, bool should_reply);
  void complete_write(const raft::entry& entry);
  void retry_superseded_writes();
  void retry_or_drop(const request_id& id);

  // ---- snapshots
  void on_install_snapshot(const install_snapshot& message);
  void advance_snapshot();
  void write_snapshot_part();
  void on_snapshot_written(const snapshot_written& response);

  // ---- reads
  std::map<std::uint64_t, routed_request>::iterator find_read(std::uint64_t id);
  void on_read_ready(const raft::read_ready& ready);
  bool try_lease_read(const routed_request& request);
  void on_read_rejected(const raft::rejected_read& rejected);

  client_ok read(const routed_request& request);

  /// Completes a request.
  void reply(client_reply message);
  /// Once this is true, the state machine must not be called any more, and may lack committed entries.
  bool is_stopping() const { return actors_->is_stopping; }

  replica_id self_;
  router_options options_;
  raft::soft_state soft_state_;
  std::unique_ptr<exactly_once> state_;
  replicated_state progress_;
  bool is_snapshot_tick_pending_ = false;
  std::deque<routed_request> parked_;
  std::size_t parked_bytes_ = 0;
  bool awaiting_leader_contact_ = false; ///< a `locate_leader` is outstanding
  instant redirected_at_;                ///< time of the last redirect
  /// All pending requests. The value is set for writes that are proposed or in the log. Iteration order must
  /// not affect behaviour.
  std::unordered_map<request_id, std::optional<pending_write>, request_id_hash> pending_;
  std::flat_multimap<log_index, request_id, std::less<>, std::deque<log_index>, std::deque<request_id>>
      by_index_;
  std::deque<request_id> proposed_; ///< the writes that await an outcome from Raft, in order
  term_number min_pending_term_;    ///< no pending write in the log has an earlier term
  std::map<std::uint64_t, routed_request> reads_;
  std::optional<instant> lease_until_; ///< on this replica's clock
  std::uint64_t next_read_id_ = 1;
  /// Batches for the Raft actor, sent after the current message has been handled.
  raft::propose proposals_;
  read_requests read_requests_;
};

} // namespace troupe::actors
