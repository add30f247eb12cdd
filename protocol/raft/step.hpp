#pragma once
// The inputs and effects of core::step().

#include "protocol/messages.hpp"
#include "protocol/raft/decision.hpp"
#include "protocol/raft/entry.hpp"
#include "protocol/raft/snapshot.hpp"
#include "protocol/raft/term_index.hpp"
#include "protocol/types.hpp"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::raft {

// ---- persistent state (figure 2)

struct hard_state {
  term_number term;
  replica_id voted_for = no_replica;
  bool operator==(const hard_state&) const = default;
  TROUPE_CODED_FIELDS("hard_state", 2, term, voted_for); // the code is its record type on disk
};

/// The state recovered from storage at startup.
struct stored_state {
  raft::hard_state hard_state;
  snapshot_ptr snapshot; ///< null: none
  /// Consecutive, up to the end of the log. They follow the snapshot, unless entries were evicted.
  std::vector<entry_ptr> entries;
  /// A lower bound on the commit index.
  log_index commit = {};
  /// Null if entries cannot be read back, and must all stay in memory.
  std::shared_ptr<const entry_source> source = nullptr;
  /// The entries between the snapshot and `entries` are evicted: committed, and only in `source`. Of those,
  /// this lists the ones that begin a term or hold a configuration.
  std::vector<entry_ptr> evicted_outline = {};

  log_index snapshot_index() const { return snapshot ? snapshot->last_index : log_index{}; }
  bool has_evicted_entries() const {
    return !entries.empty() && entries.front()->index > snapshot_index() + 1;
  }
  /// The terms of all entries after the snapshot.
  term_index terms() const {
    term_index index(snapshot_index(), snapshot ? snapshot->last_term : term_number{});
    for (const auto* list : {&evicted_outline, &entries})
      for (const auto& entry : *list) {
        index.extend(entry->index - 1, index.last_term());
        index.extend(entry->index, entry->term);
      }
    return index;
  }
};

// ---- inputs

/// A validated message from a peer.
struct received {
  replica_id from;
  peer_message message;
  TROUPE_FIELDS("received", from, message);
};

/// The end of the log for which a batch of writes was prepared.
struct proposal_base {
  log_index index;  ///< of the entry that the batch must directly follow
  term_number term; ///< of the leader
  wall_time time;   ///< the timestamp that the new entries must have
  TROUPE_FIELDS("proposal_base", index, term, time);
};

/// Proposes client writes, which are replicated as one batch.
struct propose {
  std::vector<entry_data> requests;
  /// If set, each request is appended at exactly its position after the base, or rejected with all later
  /// ones.
  std::optional<proposal_base> base = std::nullopt;
  TROUPE_FIELDS("propose", requests, base);
};

/// Makes the leader append a timestamped no-op, so that keys expire.
struct advance_time {
  TROUPE_FIELDS("advance_time");
};

/// Reads of another replica, which has asked the leader for a read index.
struct forwarded_read {
  std::uint64_t id = 0;
  replica_id from;
  /// At some moment after those reads began, `from` had sent nothing in a term above this one.
  term_number term;
  TROUPE_FIELDS("forwarded_read", id, from, term);
};

/// Requests linearizable reads (thesis 6.4; implemented in read_index.cpp). Each id comes back in
/// `ready_reads` or `rejected_reads`.
struct read_index {
  std::vector<std::uint64_t> ids;
  std::vector<forwarded_read> forwarded = {};
};

/// A read that also asks the voters for an on-demand lease (lease.cpp). If a quorum has promised one when the
/// read is confirmed, `read_ready::until` is its end. A renewal replaces any earlier one that is still
/// pending.
struct renew_lease {
  std::uint64_t id = 0;
  TROUPE_FIELDS("renew_lease", id);
};

/// The log is durable up to this entry. The term detects an entry that was overwritten in the meantime.
struct stored {
  log_index index;
  term_number term;
  duration latency{0};           ///< how long the oldest of the completed writes took
  staged_snapshot received = {}; ///< has data if the writes completed a snapshot from the leader
};

/// Signals that effects::next_deadline was reached. Safe to deliver early or late.
struct deadline_passed {};

/// Transfers leadership to another voter (thesis 3.10; implemented in membership.cpp).
struct transfer_leadership {
  replica_id to;
  TROUPE_FIELDS("transfer_leadership", to);
};

/// Changes the configuration by at most one voter (thesis 4.1).
struct reconfigure {
  raft::configuration configuration;
  TROUPE_FIELDS("reconfigure", configuration);
};

/// Compacts the log, given a snapshot as of `last_index`. The last `keep_entries` covered entries are kept. A
/// leader keeps up to `follower_retention_factor` times as many for a reachable follower, which would
/// otherwise need a snapshot and lag again after installing it.
struct compact {
  log_index last_index;
  snapshot_data_ptr data;
  std::uint64_t keep_entries = 0;
  wall_time time = {}; ///< of the entry at `last_index`
  static constexpr std::uint64_t follower_retention_factor = 32;
};

/// The connection on which a peer sends to this replica has closed. Must follow the last message that arrived
/// on it. The peer may be alive. See options::failover_stagger.
struct connection_closed {
  replica_id peer;
  TROUPE_FIELDS("connection_closed", peer);
};

enum class progress_kind {
  arriving, ///< more of a large message from the peer has arrived
  reported  ///< the peer reports that it is receiving, and that data on the link delays its responses
};
constexpr std::string_view to_string(progress_kind kind) {
  return kind == progress_kind::arriving ? "arriving" : "reported";
}

/// Data is moving on a slow link, where heartbeats and their responses wait behind it. This postpones an
/// election or CheckQuorum, for a limited time. It confirms no read and extends no lease.
struct link_progress {
  replica_id peer;
  progress_kind kind = progress_kind::arriving;
  /// The limit, in shortest election timeouts since the last complete message or response.
  static constexpr int max_election_timeouts = 32;
  TROUPE_FIELDS("link_progress", peer, kind);
};

/// Who should lead, in the opinion of the replica's host. It never affects safety.
struct leader_fitness {
  /// This replica campaigns late. If it wins all the same, it hands over to a successor.
  bool is_unfit = false;
  /// It can serve no request, or holds up those of the others. It hands over even if it was asked to lead.
  bool must_hand_over = false;
  std::vector<replica_id> successors = {}; ///< the other replicas that are fit
  replica_id preferred = no_replica;       ///< the first choice among those
  /// They have got further than this replica, so handovers cannot go in circles, and may be repeated soon.
  bool are_successors_ahead = false;
  bool operator==(const leader_fitness&) const = default;
  TROUPE_FIELDS("leader_fitness", is_unfit, must_hand_over, successors, preferred, are_successors_ahead);
};

/// A sign of life from the state machine. With options::stall_margin, it must arrive several times per
/// margin, and whenever `max_pause` changes.
struct apply_progress {
  log_index applied;
  duration max_pause{0}; ///< how long one request may keep the state machine busy, such as the script timeout
  /// The replicas that are known to understand `confirm_request`; sorted. While a voter is missing, ReadIndex
  /// rounds use appends, whose responses wait for the followers' disks.
  std::vector<replica_id> confirming = {};
  std::optional<leader_fitness> fitness = {}; ///< saves a step; it is an input of its own too
  TROUPE_FIELDS("apply_progress", applied, max_pause, confirming, fitness);
};

using input = std::variant<received, propose, advance_time, read_index, stored, deadline_passed,
                           transfer_leadership, reconfigure, compact, connection_closed, apply_progress,
                           renew_lease, link_progress, leader_fitness>;

// ---- effects

/// Changes to persist, in field order.
struct storage_write {
  std::optional<raft::hard_state> hard_state;
  /// Replaces the log up to its last index, or the whole log if that entry does not match.
  snapshot_ptr snapshot;
  std::optional<log_index> truncate_after;
  std::vector<entry_ptr> entries;
  /// The commit index, which may cover `entries`. Only piggybacks on other writes, because a replica can
  /// learn it again after a restart.
  log_index commit = {};
  /// With `snapshot`: the entries after this index must remain readable, although the snapshot covers them.
  std::optional<log_index> keep_after = std::nullopt;
  /// Part of a snapshot from the leader. It need not be durable. See `stored::received`.
  std::optional<snapshot_part> received_part = std::nullopt;

  bool empty() const {
    return !hard_state && !snapshot && !truncate_after && entries.empty() && !received_part;
  }
  TROUPE_FIELDS("storage_write", hard_state, snapshot, truncate_after, entries, received_part);
};

struct outgoing {
  replica_id to;
  peer_message message;
  TROUPE_FIELDS("outgoing", to, message);
};

/// Why a proposal or a read was rejected.
enum class reject_reason {
  none,
  not_leader,
  transferring, ///< a leadership transfer is in progress
  busy,         ///< backpressure; retry after effects::backpressure_released
  too_large,    ///< exceeds options::entry_size_limit()
  stale_base    ///< the log does not end at the `proposal_base`
};
constexpr std::string_view to_string(reject_reason reason) {
  constexpr std::string_view names[] = {"none", "not_leader", "transferring",
                                        "busy", "too_large",  "stale_base"};
  return names[static_cast<std::size_t>(reason)];
}

/// The log position of a proposal, or why it was rejected. For `stale_base`, the position is the end of the
/// log. Outcomes come in the order of the proposals, which is how a caller matches them.
struct proposal_outcome {
  log_index index;
  term_number term;
  raft::reject_reason reason = reject_reason::none;
  TROUPE_FIELDS("proposal_outcome", index, term, reason);
};

/// Read `id` may be served once all entries committed so far are applied. With a lease, any read may be
/// served before `until`, unless `lease_expired` is signalled. After `until`, the read must be requested
/// again.
struct read_ready {
  std::uint64_t id = 0;
  instant until = never;
  TROUPE_FIELDS("read_ready", id, until);
};

struct rejected_read {
  std::uint64_t id = 0;
  raft::reject_reason reason = reject_reason::none;
  TROUPE_FIELDS("rejected_read", id, reason);
};

enum class role_kind { follower, pre_candidate, candidate, leader };
constexpr std::string_view to_string(role_kind role) {
  constexpr std::string_view names[] = {"follower", "pre_candidate", "candidate", "leader"};
  return names[static_cast<std::size_t>(role)];
}

/// This replica's role and its view of the leader, like etcd's SoftState.
struct soft_state {
  role_kind role = role_kind::follower;
  term_number term;
  replica_id leader = no_replica; ///< `no_replica` if unknown
  bool operator==(const soft_state&) const = default;
  TROUPE_FIELDS("soft_state", role, term, leader);
};

/// Proof that a follower no longer has entries that it acknowledged in this term.
struct lost_entries {
  replica_id follower;
  log_index match; ///< the highest index that it acknowledged
};

/// The output of a step, like etcd's Ready. The caller must apply the effects in field order.
struct effects {
  /// Set if the step changed the role, term or leader.
  std::optional<raft::soft_state> soft_state;
  /// A leadership transfer or configuration change has ended the lease.
  bool lease_expired = false;
  /// A snapshot to load into the state machine.
  snapshot_ptr install_snapshot;
  /// Only after a restart: the evicted entries up to this index are committed, and precede `committed`. The
  /// caller reads them from the log at its own pace.
  std::optional<log_index> replay_up_to;
  /// Newly committed entries, in order.
  std::vector<entry_ptr> committed;
  /// Whether this replica replies to the clients of `committed`. True on the leader, except for entries that
  /// an earlier leader committed.
  bool reply_to_clients = false;
  std::vector<outgoing> send_now;
  /// `send_after_persist` must wait until this write and all earlier ones are durable.
  storage_write write;
  std::vector<outgoing> send_after_persist;
  /// One per proposed request, in order.
  std::vector<proposal_outcome> outcomes;
  std::vector<read_ready> ready_reads;
  std::vector<rejected_read> rejected_reads;
  /// Requests that were rejected as `busy` or `transferring` may be retried.
  bool backpressure_released = false;
  /// The leader according to a peer, while this replica has no leader contact.
  std::optional<replica_id> leader_hint;
  /// Why a transfer, reconfiguration, compaction or invalid peer message was rejected.
  std::optional<std::string> input_error;
  /// Set on the leader for every rejection that proves a loss.
  std::optional<raft::lost_entries> lost_entries;
  /// The leader has stepped down with entries that take too long to send; see options::max_commit_delay.
  bool has_abandoned_backlog = false;
  /// What the step has decided, in order. Only for logs, traces and tests.
  std::vector<decision> decisions;
  /// When the next `deadline_passed` is due.
  instant next_deadline = never;
};

} // namespace troupe::raft
