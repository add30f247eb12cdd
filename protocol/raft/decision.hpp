#pragma once
// What the core has decided in a step, and why. A decision only informs: it is in no message, and nothing
// depends on it. actors/trace/decisions.cpp has the sentence for each value, with the paper's section.

#include "protocol/types.hpp"

#include <cstdint>

namespace troupe::raft {

/// What a replica does. Where that concerns another replica, it is `decision::peer`.
enum class act : std::uint8_t {
  // elections
  asks_for_pre_votes,
  withdraws,
  grants_pre_vote,
  refuses_pre_vote,
  ignores_pre_vote, ///< a leader sends an append instead of a reply
  begins_election,
  grants_vote,
  refuses_vote,
  ignores_vote_request,
  becomes_leader,
  // terms and roles
  enters_term,
  follows,
  disregards_message,
  steps_down,
  hands_over, ///< it sends `timeout_now`
  abandons_transfer,
  // the log
  stores_entries,
  refuses_append,
  truncates,
  backs_up, ///< a leader lowers the next index
  commits,
  holds_back_commit,
  delays_read,
  sends_snapshot,
  installs_snapshot,
  skips_snapshot,
};

/// Why it does that.
enum class because : std::uint8_t {
  // to campaign, and to win
  leader_silent,
  connection_closed,
  no_leader,
  pre_vote_failed,
  election_failed,
  rival_campaigns,
  sole_voter,
  pre_vote_majority,
  asked_by_leader,
  vote_majority,
  // to grant or to withhold a vote
  could_win,
  first_eligible,
  term_begun,
  is_leader,
  recent_leader,
  recent_restart,
  leader_is_sending,
  lease_promised,
  already_voted,
  term_has_leader,
  older_last_term,
  shorter_log,
  // terms
  older_term,
  newer_term,
  leads_term,
  overtaken_message,
  // to give up the leadership
  quorum_lost,
  disk_stalled,
  state_machine_stalled,
  backlog,
  removed,
  transfer_requested,
  unfit,
  transfer_timed_out,
  // the log
  log_matches,
  log_too_short,
  terms_differ,
  append_refused,
  stored_by_majority,
  reported_committed,
  voter_knows_commit,
  entry_of_older_term,
  no_commit_in_term,
  leadership_unconfirmed,
  entries_compacted,
  entry_missing,
  entry_present,
};

/// A reason, with the numbers that the rule has looked at. It sets only those that its sentence uses.
struct rationale {
  because kind;
  replica_id other = no_replica; ///< the leader, or the candidate that has this replica's vote
  std::uint32_t count = 0;       ///< of votes
  term_number term = {};         ///< of the peer, of its message, or of its entry
  term_number own_term = {};     ///< of this replica, or of its entry
  log_index index = {};
  log_index own_index = {};
  duration time{0}; ///< that has passed, or that remains
  bool operator==(const rationale&) const = default;
};

/// One application of a rule.
struct decision {
  act what;
  replica_id peer = no_replica;
  rationale why;
  bool operator==(const decision&) const = default;
};

} // namespace troupe::raft
