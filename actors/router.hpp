#pragma once
#include "actors/interfaces.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/state/request_policy.hpp"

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
class router : public actor_base<router_actor, router_handles>, router_context {
 public:
  /// @param policy  executes the requests, and recognizes duplicates
  router(caf::actor_config& config, handles_ptr<router_handles> actors, replica_id self,
         std::unique_ptr<request_policy> policy, router_options options, host host_callbacks);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  /// For inspection by tests. Only valid while no actor is running.
  wrapped_state& state() const { return policy_->state(); }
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
    raft::entry_data entry;
  };
  struct request_id_hash {
    std::size_t operator()(const request_id& id) const;
  };

  // ---- for the policy
  instant time() override { return now(); }
  const raft::soft_state& soft_state() const override { return soft_state_; }
  const replicated_state& progress() const override { return state_; }
  bool is_stopping() const override { return actors_->is_stopping; }
  void log(log_level level, const std::string& line) override { host_.log(level, line); }
  void accept(routed_request request) override;
  bool is_pending(const request_id& id) const override { return pending_.contains(id); }
  bool is_proposed(const request_id& id) override { return find_write(id) != nullptr; }
  void reply(client_reply message) override;
  void forget(const request_id& id) override { pending_.erase(id); }
  void propose(raft::entry_data entry) override;
  void compact_log() override;
  void set_timer(instant deadline, for_policy message) override { send_at(deadline, std::move(message)); }

  // ---- routing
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
  void on_proposal_outcome(const raft::proposal_outcome& outcome);
  void apply(const committed& commit);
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

  replica_id self_;
  router_options options_;
  raft::soft_state soft_state_;
  std::unique_ptr<request_policy> policy_;
  replicated_state state_;
  bool is_snapshot_tick_pending_ = false;
  std::deque<routed_request> parked_;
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
  std::map<std::uint64_t, routed_request> reads_;
  std::optional<instant> lease_until_; ///< on this replica's clock
  std::uint64_t next_read_id_ = 1;
  /// Batches for the Raft actor, sent after the current message has been handled.
  raft::propose proposals_;
  read_requests read_requests_;
};

} // namespace troupe::actors
