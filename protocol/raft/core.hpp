#pragma once
// The Raft algorithm for one replica, as a deterministic state machine: step() takes an input and the time,
// and returns effects. It uses no clock, socket or random device, and never writes to storage. It reads from
// storage only to catch up a lagging follower, through `entry_source` and `snapshot_data`.
//
//   election.cpp    elections and PreVote (sections 5.2 and 5.4.1, thesis 9.6)
//   failover.cpp    leader stickiness after a closed connection, and on a slow link
//   follower.cpp    receiving AppendEntries (section 5.3)
//   leader.cpp      replication, commit and CheckQuorum (sections 5.3 and 5.4.2, thesis 6.2)
//   read_index.cpp  ReadIndex and lease reads (section 8, thesis 6.4)
//   lease.cpp       on-demand leases (thesis 6.4.1)
//   snapshots.cpp   compaction and InstallSnapshot (section 7)
//   membership.cpp  transfer_leadership and configuration changes (thesis 3.10 and 4.1)
//
// Two collaborators give advice that cannot affect safety. replication_policy.hpp says which followers get a
// message, and when. leadership_advisor.hpp says when to campaign, to resign or to hand over.
//
// "Section" refers to the extended Raft paper, "thesis" to Ongaro's dissertation.

#include "protocol/raft/leadership_advisor.hpp"
#include "protocol/raft/log.hpp"
#include "protocol/raft/options.hpp"
#include "protocol/raft/quorum_value.hpp"
#include "protocol/raft/roles.hpp"
#include "protocol/raft/step.hpp"

#include <set>
#include <span>
#include <variant>
#include <vector>

namespace troupe::raft {

/// A partially received snapshot. All its chunks come from the leader of one term.
struct incoming_snapshot {
  term_number sender_term;
  snapshot header;        ///< without data
  std::uint64_t size = 0; ///< the bytes passed to storage
  bool is_complete = false;
  std::shared_ptr<snapshot_reader> reader = nullptr;
};

class core {
 public:
  /// Starts as a follower (section 5.2).
  /// @param initial    the configuration to use if the log and snapshot have none; sorted
  /// @param recovered  the persisted state; empty on the first start
  /// @throws invariant_violation if the options are invalid or `recovered` is inconsistent
  core(replica_id self, configuration initial, const options& opts, instant now, stored_state recovered = {});

  /// Processes one input. `now` must never decrease.
  /// @param log_time  the timestamp for new entries, unless the log has a later one
  /// @throws invariant_violation on a protocol violation; the replica must then stop. Read errors of
  ///   the storage propagate, with the same consequence
  effects step(instant now, input in, wall_time log_time = {});

  replica_id self() const { return self_; }
  const options& settings() const { return options_; }
  role_kind role() const { return static_cast<role_kind>(role_.index()); }
  term_number term() const { return hard_state_.term; }
  replica_id voted_for() const { return hard_state_.voted_for; }
  /// The current leader, or `no_replica` if unknown.
  replica_id known_leader() const;
  raft::soft_state soft_state() const { return {role(), term(), known_leader()}; }
  const raft::log& log() const { return log_; }
  log_index commit_index() const { return commit_; }
  /// The highest index that is durable on this replica.
  log_index stored_index() const { return stored_; }
  /// The latest time in the log or a snapshot.
  wall_time last_timestamp() const { return last_timestamp_; }
  const raft::configuration& active_configuration() const { return configurations_.back().second; }
  /// How many voters of the active configuration make a majority.
  std::size_t quorum() const;
  /// The votes or pre-votes of the current campaign, or null in any other role.
  const vote_tracker* votes() const;
  /// The leader state, or null in any other role.
  const leader* as_leader() const { return std::get_if<leader>(&role_); }
  const std::optional<incoming_snapshot>& snapshot_in_transit() const { return incoming_snapshot_; }
  /// When the leader's latest message arrived. Meaningless while no leader is known.
  instant last_leader_contact() const { return sticks_until_ - options_.election_timeout_min; }
  /// When the read lease expires. In the past if there is no lease.
  instant lease_until() const;
  /// When this replica campaigns, unless a leader makes contact. Meaningless for a leader, and `never` while
  /// the timer waits for a vote to be stored.
  instant election_deadline() const { return election_deadline_; }
  instant next_deadline() const;
  /// How long a leader waits for a follower: the longest election timeout, stretched while latency is high.
  duration response_timeout() const { return advisor_.response_timeout(); }
  const leader_fitness& fitness() const { return advisor_.fitness(); }
  /// Why a configuration change would be rejected now, or null if one is allowed.
  std::expected<void, std::string_view> may_reconfigure() const;

 private:
  using role_variant = std::variant<follower, pre_candidate, candidate, leader>; ///< in `role_kind` order

  // core.cpp
  void handle(received& in);
  void handle(propose& in);
  void handle(advance_time&);
  void handle(read_index& in);
  void handle(stored& in);
  void handle(deadline_passed& in);
  void handle(transfer_leadership& in);
  void handle(reconfigure& in);
  void handle(compact& in);
  void restore_log(stored_state& recovered);
  bool observe_term(replica_id from, term_number term);
  void enter_term(replica_id from, term_number term);
  void become_follower(term_number term);
  void restart_election_timer(int scale = 1);
  void send(replica_id to, peer_message message);
  void send_after_persist(replica_id to, peer_message message);
  void reject(std::string reason) { effects_.input_error = std::move(reason); }
  void decide(act what, replica_id peer, const rationale& why) {
    effects_.decisions.push_back({what, peer, why});
  }
  void decide(act what, const rationale& why) { decide(what, no_replica, why); }
  void commit_up_to(log_index index, bool should_reply);
  void adopt_commit(replica_id from, log_index index);
  /// @param bytes  see log::append
  void append_to_log(entry_ptr entry, std::size_t bytes = 0);
  void append_new(payload data, std::size_t bytes = 0, std::optional<wall_time> timestamp = std::nullopt);
  bool log_ends_at(const proposal_base& base) const;
  void truncate_log_after(log_index index);
  bool is_voter() const { return active_configuration().is_voter(self_); }
  bool may_campaign() const;
  situation situation_now() const;
  void require_role(role_kind expected, std::string_view activity) const;

  // election.cpp
  void on_message(replica_id from, pre_vote_request& message);
  void on_message(replica_id from, pre_vote_reply& message);
  void on_message(replica_id from, vote_request& message);
  void on_message(replica_id from, vote_reply& message);
  std::optional<rationale> stickiness() const;
  std::optional<rationale> objection_to_log(log_index last_index, term_number last_term) const;
  std::optional<rationale> objection_to(const pre_vote_request& request) const;
  std::optional<rationale> objection_to(replica_id from, const vote_request& request) const;
  rationale reason_to_campaign() const;
  bool can_self_elect() const;
  replica_id recent_leader() const;
  void start_pre_vote();
  void start_election(bool is_transfer, rationale why);
  void await_election_result(bool is_new_vote);
  void send_to_pending_voters(vote_tracker& votes, const peer_message& message);
  void request_pre_votes();
  void request_votes();
  std::uint32_t count_voters(const std::set<replica_id>& granted) const;
  bool is_quorum(const std::set<replica_id>& granted) const { return count_voters(granted) >= quorum(); }
  void become_leader();

  // failover.cpp
  void handle(connection_closed& in);
  void handle(link_progress& in);
  void handle(apply_progress& in);
  void handle(leader_fitness& in);
  void yield_to_pre_candidate(replica_id from, const pre_vote_request& request);

  // follower.cpp
  void on_message(replica_id from, append_request& message);
  void on_message(replica_id from, commit_notice& message);
  bool accept_leader(replica_id from, term_number term, sequence_number sequence);
  void reject_stale_leader(replica_id to, term_number sender_term);
  bool skip_compacted(append_request& message) const;
  bool store_entries(replica_id from, append_request& message);
  void refuse_append(replica_id from, const append_request& message);

  // leader.cpp
  void on_message(replica_id from, append_accepted& message);
  void on_message(replica_id from, append_rejected& message);
  leader& leader_state() { return std::get<leader>(role_); }
  progress* find_progress(replica_id id);
  leader_view view() const;
  void leader_step();
  void step_down(const rationale& why);
  void maybe_append_timestamp();
  void advance_commit();
  void learn_commit(replica_id from, log_index index);
  void release_uncommitted_bytes(log_index up_to);
  void replicate();
  void send_up_to(progress& peer, log_index last);
  void catch_up();
  void send_heartbeats();
  void send_commit_notice(progress& peer);
  void maybe_release_backpressure();
  void send_append(progress& peer);
  void send_as_leader(replica_id to, peer_message message);
  void backtrack_next_index(progress& peer, const append_rejected& message, const inflight& rejected);
  bool has_lost_quorum() const;
  instant last_quorum_contact() const;
  instant leader_deadline() const;
  void track_followers();
  reject_reason admit(std::size_t bytes) const;
  template <class Value, class Get>
  Value quorum_value(Value own_value, Get get) const {
    return raft::quorum_value(active_configuration(), self_, own_value, std::get<leader>(role_).followers,
                              get);
  }

  // read_index.cpp
  void on_message(replica_id from, confirm_request& message);
  void on_message(replica_id from, confirm_reply& message);
  bool is_sole_voter() const;
  bool enqueue_read(std::uint64_t id);
  bool is_confirmed_by_sender(const forwarded_read& read) const;
  instant standing_lease_until() const;
  void serve_reads();
  void start_read_round();
  void request_confirmations(std::size_t max_recipients);
  void reject_reads(reject_reason reason);

  // lease.cpp
  void handle(renew_lease& in);
  void on_message(replica_id from, lease_request& message);
  void on_message(replica_id from, lease_promise& message);
  instant renewed_lease_until(std::uint64_t read_id) const;
  void end_lease();

  // snapshots.cpp
  void on_message(replica_id from, snapshot_chunk& message);
  void on_message(replica_id from, snapshot_reply& message);
  void send_snapshot(progress& peer);
  void check_match_index(progress& peer);
  log_index min_follower_index() const;
  log_index compaction_index(const compact& in) const;
  bool has_entry(log_index index, term_number term) const;
  std::expected<void, std::string> stage_chunk(snapshot_chunk& message);
  void abandon_incoming_snapshot();
  void install_snapshot(staged_snapshot staged);

  // membership.cpp
  void on_message(replica_id from, timeout_now& message);
  void hand_over_if_advised();
  void begin_transfer(replica_id to, because cause);
  void advance_leadership_transfer();

  replica_id self_;
  options options_;
  std::uint64_t rng_state_;
  leadership_advisor advisor_;
  std::set<replica_id>
      disconnected_; ///< the peers whose connection has closed, and that have sent nothing since
  std::vector<replica_id> confirming_; ///< see apply_progress::confirming

  hard_state hard_state_;
  raft::log log_;
  wall_time last_timestamp_; ///< the latest in the log or a snapshot
  snapshot_ptr snapshot_;
  /// The configuration at the log's base, and each one in the log with its index.
  std::vector<std::pair<log_index, raft::configuration>> configurations_;

  log_index commit_;
  log_index recovered_commit_; ///< the persisted commit index; applied by the first step
  log_index stored_;
  role_variant role_;
  std::optional<incoming_snapshot> incoming_snapshot_;
  instant election_deadline_; ///< never: the timer starts when the vote is stored
  /// Leader stickiness: this replica grants no votes before this time (thesis 4.2.3 and 6.4.1).
  instant sticks_until_;
  /// The end of the latest `lease_promise`. Unlike stickiness, it also holds after a closed connection.
  instant promised_until_;
  /// The leader's connection has closed, and no leader has made contact since. Suspends leader stickiness.
  bool is_leader_lost_ = false;
  /// While the leader is lost: an election timeout after its last bytes arrived, even of an unfinished
  /// message.
  instant yields_until_;
  message_id latest_leader_message_; ///< detects duplicated and reordered messages

  // Valid only during step().
  instant now_;
  wall_time log_time_;
  effects effects_;
};

} // namespace troupe::raft
