#pragma once
// The Raft algorithm for one replica, as a deterministic state machine: step() takes an input and the time,
// and returns effects. It uses no clock, socket or random device.
//
//   election.cpp    elections and PreVote (sections 5.2 and 5.4.1, thesis 9.6)
//   follower.cpp    receiving AppendEntries (section 5.3)
//   leader.cpp      replication, commit and CheckQuorum (sections 5.3 and 5.4.2, thesis 6.2)
//   read_index.cpp  ReadIndex and lease reads (section 8, thesis 6.4)
//   snapshots.cpp   compaction and InstallSnapshot (section 7)
//   membership.cpp  leadership transfer and configuration changes (thesis 3.10 and 4.1)
//
// "Section" refers to the extended Raft paper, "thesis" to Ongaro's dissertation.

#include "protocol/raft/gathered_text.hpp"
#include "protocol/raft/log.hpp"
#include "protocol/raft/options.hpp"
#include "protocol/raft/progress.hpp"
#include "protocol/raft/step.hpp"
#include "protocol/raft/timeout_backoff.hpp"

#include <deque>
#include <map>
#include <set>
#include <span>
#include <variant>
#include <vector>

namespace troupe::raft {

// ---- per-role state (section 5.1)

struct follower {
  replica_id leader = nobody;
  /// The highest index known to match the current leader's log.
  log_index verified;
};

/// The votes of one campaign. Requests without a response are retried with exponential backoff (section 5.1).
struct ballot {
  std::set<replica_id> granted;
  std::set<replica_id> answered; ///< granted or rejected
  duration patience{0};
  instant ask_again_at = never;
};

struct pre_candidate : ballot {
  bool again = false; ///< the previous pre-vote timed out without a leader
};

struct candidate : ballot {
  bool transfer = false;
  std::map<replica_id, log_index> known_commits; ///< the commit index reported by each voter
};

struct waiting_read {
  std::uint64_t id = 0;
  sequence_number after; ///< only responses with at least this sequence number confirm the read
};

struct handover {
  replica_id to;
  instant give_up_at;
  bool asked = false;
};

struct leader {
  std::vector<progress> followers; ///< sorted by id; voters and learners, without this replica
  log_index term_start;            ///< index of this term's no-op
  sequence_number next_sequence{1};
  std::size_t uncommitted_bytes = 0;

  /// A request was rejected temporarily, so `backpressure_released` must be signalled later.
  bool turned_away = false;

  std::deque<waiting_read> reads;
  /// The first sequence number of the ReadIndex round in progress.
  std::optional<sequence_number> round;

  std::optional<raft::handover> handover;
  bool time_is_due = false; ///< a timestamped entry is needed, for example to expire a key
  /// Set when a transfer starts. timeout_now may be delayed, so leases are unsafe for the rest of the term.
  bool lease_void = false;
  /// The stored index has had this value since `stalled_since`, although writes are pending.
  log_index storing_behind;
  instant storing_since = never;
  instant commit_told_at = never; ///< when the delayed commit_notice is due
};

/// A partially received snapshot. All its chunks come from the leader of one term.
struct arriving_snapshot {
  term_number sender_term;
  log_index last_index;
  gathered_text data;
  std::shared_ptr<snapshot_reader> reader;
};

// ---- the core

class core {
 public:
  /// Starts as a follower (section 5.2).
  /// @param initial    the configuration to use if the log and snapshot have none; sorted
  /// @param recovered  the persisted state; empty on the first start
  /// @throws invariant_violation if the options are invalid or `recovered` is inconsistent
  core(replica_id self, configuration initial, const options& o, instant now, stored_state found = {});

  /// Processes one input. `now` must never decrease.
  /// @param log_time  the timestamp for new entries, unless the log has a later one
  /// @throws invariant_violation on a protocol violation; the replica must then stop
  effects step(instant now, input in, wall_time log_time = {});

  replica_id self() const { return self_; }
  const options& settings() const { return options_; }
  role_kind role() const { return static_cast<role_kind>(role_.index()); }
  term_number term() const { return hard_.term; }
  replica_id voted_for() const { return hard_.voted_for; }
  /// The current leader, or `no_replica` if unknown.
  replica_id known_leader() const;
  raft::standing standing() const { return {role(), term(), known_leader()}; }
  const raft::log& log() const { return log_; }
  log_index commit_index() const { return commit_; }
  /// The highest index that is durable on this replica.
  log_index stored_index() const { return stored_; }
  const raft::configuration& active_configuration() const { return configurations_.back().second; }
  /// The leader state, or null in any other role.
  const leader* as_leader() const { return std::get_if<leader>(&role_); }
  /// When the leader's latest message arrived. Meaningless while no leader is known.
  instant leader_heard_at() const { return loyal_until_ - options_.election_timeout_min; }
  /// When the read lease expires. In the past if there is no lease.
  instant lease_until() const;
  instant next_deadline() const;
  /// How long a leader waits for a follower or for its own storage: the longest election timeout, stretched
  /// while latency is high.
  duration response_timeout() const { return options_.election_timeout_max * backoff_.replication_scale(); }
  /// Why a configuration change would be rejected now, or null if one is allowed.
  const char* obstacle_to_change() const;

 private:
  using role_variant = std::variant<follower, pre_candidate, candidate, leader>; ///< in `role_kind` order

  // core.cpp
  void take(received& in);
  void take(propose& in);
  void take(pass_time&);
  void take(reads& in);
  void take(stored& in);
  void take(deadline_passed& in);
  void take(transfer& in);
  void take(reconfigure& in);
  void take(compact& in);
  bool observe_term(term_number term);
  void become_follower(term_number term, replica_id leader);
  void restart_election_timer(int scale = 1);
  void measure_commit_latency();
  void send(replica_id to, peer_message m) { out_.send_now.push_back({to, std::move(m)}); }
  void reply(replica_id to, peer_message m) { out_.send_once_stored.push_back({to, std::move(m)}); }
  void refuse(std::string why) { out_.refused_input = std::move(why); }
  void commit_up_to(log_index index, bool answer);
  /// @param bytes  see log::append
  void append_to_log(entry_ptr e, std::size_t bytes = 0);
  void append_new(payload p, std::size_t bytes = 0);
  void truncate_log_behind(log_index index);
  bool is_voter() const { return active_configuration().is_voter(self_); }
  bool may_campaign() const;
  std::size_t quorum() const;

  // election.cpp
  void on(replica_id from, pre_vote_request& m);
  void on(replica_id from, pre_vote_reply& m);
  void on(replica_id from, vote_request& m);
  void on(replica_id from, vote_reply& m);
  bool is_loyal() const;
  bool leads_alone() const;
  void see_time_of(const snapshot& s);
  replica_id leader_of_now() const;
  void start_pre_vote();
  void start_election(bool transfer);
  void await_election_result(bool is_new_vote);
  void ask(ballot& b, const peer_message& m);
  void ask_for_pre_votes();
  void ask_for_votes();
  bool is_quorum(const std::set<replica_id>& granted) const;
  void become_leader();

  // follower.cpp
  void on(replica_id from, append_request& m);
  void on(replica_id from, commit_notice& m);
  bool accept_leader(replica_id from, term_number term, sequence_number sequence);
  void tell_of_newer_term(replica_id to, term_number its_term);
  bool skip_compacted(append_request& m) const;
  bool store_entries(append_request& m);

  // leader.cpp
  void on(replica_id from, append_accepted& m);
  void on(replica_id from, append_rejected& m);
  leader& leading() { return std::get<leader>(role_); }
  progress* follower_of_mine(replica_id id);
  void lead();
  void put_time_into_log();
  void advance_commit();
  void learn_commit(log_index index);
  void release_bytes(log_index up_to);
  void replicate();
  void send_rest(progress& p);
  void catch_up();
  void send_heartbeats();
  void tell_commit();
  void tell_commit_to_all();
  std::uint64_t untold_allowed() const;
  bool is_silent(const progress& p) const;
  duration heartbeat_interval(const progress& p) const;
  void tell_room();
  bool is_covered() const;
  bool is_round_covered() const;
  progress* next_to_send();
  void send_append(progress& p);
  void send_as_leader(replica_id to, peer_message m);
  void resume_sending(progress& p, const append_rejected& m, const flight& answered);
  bool can_help(const progress& p) const;
  void watch_storage();
  bool has_lost_contact() const;
  instant last_contact() const;
  instant leader_deadline() const;
  void track_followers();
  refusal admit(std::size_t bytes) const;
  template <class Value, class Get>
  Value quorum_value(Value mine, Get get) const; // quorum_value.hpp

  // read_index.cpp
  bool leads_by_itself() const;
  void serve_reads();
  void refuse_reads(refusal why);

  // snapshots.cpp
  void on(replica_id from, snapshot_piece& m);
  void on(replica_id from, snapshot_reply& m);
  void send_snapshot(progress& p);
  log_index wanted_by_followers() const;
  log_index cut_for(const compact& in) const;
  void install(const snapshot_piece& m);

  // membership.cpp
  void on(replica_id from, timeout_now& m);
  void continue_handover();

  replica_id self_;
  options options_;
  std::uint64_t random_;
  timeout_backoff backoff_{options_.election_timeout_min, options_.max_timeout_scale};

  hard_state hard_;
  raft::log log_;
  wall_time last_timestamp_; ///< the latest in the log or a snapshot
  snapshot_ptr snapshot_;
  /// The configuration at the log's base, and each one in the log with its index.
  std::vector<std::pair<log_index, raft::configuration>> configurations_;

  log_index commit_;
  log_index found_commit_; ///< the persisted commit index; applied by the first step
  log_index stored_;
  role_variant role_;
  std::optional<arriving_snapshot> arriving_;
  instant election_deadline_; ///< never: the timer starts when the vote is stored
  /// Leader stickiness: this replica grants no votes before this time (thesis 4.2.3 and 6.4.1).
  instant loyal_until_;
  message_number newest_heard_; ///< detects duplicated and reordered messages

  // Valid only during step().
  instant now_;
  wall_time log_time_;
  effects out_;
};

} // namespace troupe::raft
