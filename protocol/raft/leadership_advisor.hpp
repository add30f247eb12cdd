#pragma once
// The heuristics about who should lead. See docs/design/raft.md and docs/design/cluster.md.

#include "protocol/raft/backlog_detector.hpp"
#include "protocol/raft/log.hpp"
#include "protocol/raft/options.hpp"
#include "protocol/raft/roles.hpp"
#include "protocol/raft/stall_detector.hpp"
#include "protocol/raft/step.hpp"
#include "protocol/raft/timeout_backoff.hpp"

#include <optional>
#include <set>

namespace troupe::raft {

/// What the advisor may know about its replica. Valid until the core changes.
struct situation {
  const raft::options& options;
  const raft::configuration& configuration;
  const raft::log& log;
  const std::set<replica_id>& disconnected; ///< the peers whose connection has closed
  const leader* leading;                    ///< null in any other role
  replica_id self;
  replica_id known_leader;
  role_kind role;
  term_number term;
  log_index commit;
  log_index stored;
  std::size_t quorum;
  instant now;
};

/// Advises one core when to campaign, when to resign and to whom to hand over. Raft is safe whenever a
/// replica does any of those, so the advice affects only availability. The advisor reads the core, and
/// changes nothing in it.
class leadership_advisor {
 public:
  leadership_advisor(const options& opts, instant now);

  // ---- what the core reports

  /// The state machine has given a sign of life, while the core's commit index is `commit`.
  void on_report(const apply_progress& report, log_index commit, instant now);
  void on_fitness(leader_fitness fitness) { fitness_ = std::move(fitness); }
  /// A write has become durable `latency` after it was issued.
  void on_stored(duration latency, instant now) { backoff_.on_stored(latency, now); }
  /// This replica has voted in a new term, for itself or for a peer.
  void on_vote(instant now) { backoff_.on_vote(now); }
  void on_leader_contact() { backoff_.on_leader_contact(); }
  void on_elected(bool is_transfer, instant now);
  /// This leader has committed entries of this size.
  void on_committed(std::size_t bytes) { backlog_.on_committed(bytes); }
  /// The end of the log was discarded, so the entry that commits at such an index may be another one.
  void on_truncated() { backoff_.cancel_commit_sample(); }
  void on_step_end(bool knows_leader, log_index last, log_index commit, instant now);

  // ---- timeouts

  /// Returns how long to wait before a campaign.
  /// @param drawn  the randomized election timeout
  /// @param scale  1, or `election_scale` for the wait after a vote
  duration election_timeout(duration drawn, int scale, instant now) const;
  /// The multiplier for the wait between a durable vote and the next election.
  int election_scale() const { return backoff_.election_scale(); }
  /// How long a leader waits for a follower: the longest election timeout, stretched while latency is high.
  duration response_timeout() const { return election_timeout_max_ * backoff_.replication_scale(); }
  /// How long a leadership transfer may hold up the writes.
  duration transfer_timeout(const situation& leader) const;
  /// Whether the leader should append a no-op, which shows whether slow disks have recovered.
  bool wants_latency_probe(instant now) const { return backoff_.needs_probe(now); }

  // ---- when to campaign

  /// The connection from the leader has closed. Returns after what time this follower should start a
  /// pre-vote, or nullopt if it should wait for its election timeout.
  std::optional<duration> campaign_delay_after_close(const situation& follower);
  /// Whether this replica should withdraw in favour of one to which it has just granted a pre-vote, when both
  /// have lost their leader.
  bool should_yield(const situation& replica, replica_id rival, const pre_vote_request& request) const;

  // ---- when to resign. If one of the first three says so, the leader must step down in the same step.

  /// Returns whether the disk or the state machine has stalled. The leader's heartbeats would prevent the
  /// election of a working one. Call in every step of a leader.
  std::optional<because> check_stall(const situation& leader);
  /// Returns whether the leader's entries do not get through, as behind a slow uplink. Call in every step of
  /// a leader, after it has advanced its commit index.
  bool check_backlog(const situation& leader);
  /// Called when a leader sees a later term. Returns whether it should abandon its backlog, which would keep
  /// the other followers from voting for the one that has given up first.
  bool check_backlog_when_deposed(const situation& leader);
  /// When the passing of time alone may make a leader resign.
  instant next_deadline(const situation& leader) const;

  // ---- when to hand over

  /// Returns whether the leader should look for a successor. Call in every step of a leader.
  bool wants_successor(const situation& leader);
  /// Returns whether the leader should begin a transfer to this voter now.
  bool approve_successor(const situation& leader, replica_id successor);
  const leader_fitness& fitness() const { return fitness_; }

 private:
  /// What lasts for one term of office.
  struct tenure {
    bool is_stopgap = false; ///< the leader was unfit when it won, and still is
    /// The stored index has had this value since `stalled_since`, although writes are pending.
    log_index stalled_index = {};
    instant stalled_since = never;
  };

  bool campaigns_late(instant now) const { return fitness_.is_unfit || backlog_.has_failed_recently(now); }
  bool record_leader_disconnect(const situation& follower);
  void track_storage_stall(const situation& leader);
  instant storage_deadline(const situation& leader) const;
  instant stall_deadline(const situation& leader) const;
  bool has_avoidable_backlog(const situation& leader) const;

  duration election_timeout_max_;
  timeout_backoff backoff_;
  stall_detector stalls_;
  backlog_detector backlog_;
  leader_fitness fitness_;
  tenure tenure_;
  /// The earliest time for another handover. It outlasts the term, because two unfit replicas may each take
  /// the other for fit.
  instant next_handover_at_;
  /// Until this time, another closed connection in `flapping_term_` starts no pre-vote.
  instant flapping_until_;
  term_number flapping_term_;
};

} // namespace troupe::raft
