#pragma once
// The volatile state that a replica has only in one role (section 5.1, figure 2).

#include "protocol/raft/decision.hpp"
#include "protocol/raft/progress.hpp"
#include "protocol/raft/replication_policy.hpp"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace troupe::raft {

struct follower {
  replica_id leader = no_replica;
  /// The highest index known to match the current leader's log.
  log_index verified = {};
  /// Prolongs leader stickiness while a large message from the leader is arriving. No lease relies on it.
  instant receiving_until = {};
};

/// The votes of one campaign. Requests without a response are retried with exponential backoff (section 5.1).
struct vote_tracker {
  std::set<replica_id> granted;
  std::set<replica_id> responded = {}; ///< granted or rejected
  duration retry_interval{0};
  instant retry_at = never;
};

struct pre_candidate {
  vote_tracker votes;
  bool is_retry = false; ///< the previous pre-vote timed out without a leader
};

struct candidate {
  vote_tracker votes;
  bool is_transfer = false;
  std::map<replica_id, log_index> known_commits = {}; ///< the commit index reported by each voter
};

struct pending_read {
  std::uint64_t id = 0;
  sequence_number min_sequence; ///< only responses with at least this sequence number confirm the read
};

/// One attempt to confirm leadership, for the reads that were pending when it began.
struct read_round {
  sequence_number sequence; ///< of its first message
  /// When to repeat the `confirm_request`. `never` if the round uses appends, which the policy repeats.
  instant retry_at = never;
};

/// The latest request for an on-demand lease.
struct lease_round {
  std::uint64_t read_id = 0; ///< of the `renew_lease`
  sequence_number sequence;
  instant sent_at;
  std::set<replica_id> promised; ///< includes the leader
};

struct pending_transfer {
  replica_id transferee;
  instant deadline;
  because cause; ///< `transfer_requested` or `unfit`
  bool timeout_now_sent = false;
};

struct leader {
  std::vector<progress> followers; ///< sorted by id; voters and learners, without this replica
  log_index term_start;            ///< index of this term's no-op
  std::unique_ptr<replication_policy> policy;
  sequence_number next_sequence{1};
  std::size_t uncommitted_bytes = 0;
  log_index held_back; ///< the last entry whose `holds_back_commit` was reported

  /// A request was rejected temporarily, so `backpressure_released` must be signalled later.
  bool backpressure_active = false;

  std::deque<pending_read> pending_reads;
  std::optional<raft::read_round> read_round;
  std::optional<raft::lease_round> lease_round;
  /// The end of the latest on-demand lease that a quorum of the active configuration has promised.
  std::optional<instant> promised_lease;

  std::optional<raft::pending_transfer> transfer;
  bool needs_timestamp = false; ///< a timestamped entry is needed, for example to expire a key
  /// Set when a transfer starts. timeout_now may be delayed, so leases are unsafe for the rest of the term.
  bool lease_revoked = false;
};

} // namespace troupe::raft
