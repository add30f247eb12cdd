#pragma once
// Raft peer messages. "Section" refers to the extended Raft paper, "thesis" to Ongaro's dissertation.

#include "protocol/fields.hpp"
#include "protocol/raft/entry.hpp"
#include "protocol/types.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe {

/// PreVote (thesis 9.6). Does not change the receiver's state.
struct pre_vote_request {
  term_number term; ///< the term that the sender would campaign in
  log_index last_index;
  term_number last_term;
  TROUPE_CODED_FIELDS("pre_vote_request", 1, term, last_index, last_term);
};

struct pre_vote_reply {
  term_number term;     ///< the responder's current term
  term_number campaign; ///< the term of the request
  bool granted = false;
  /// The responder's leader, if there was contact within the last heartbeat interval.
  replica_id lead = no_replica;
  TROUPE_CODED_FIELDS("pre_vote_reply", 2, term, campaign, granted, lead);
};

/// RequestVote (section 5.2).
struct vote_request {
  term_number term;
  log_index last_index;
  term_number last_term;
  /// Set during a leadership transfer, which overrides leader stickiness (thesis 3.10).
  bool transfer = false;
  TROUPE_CODED_FIELDS("vote_request", 3, term, last_index, last_term, transfer);
};

struct vote_reply {
  term_number term;
  bool granted = false;
  /// The voter's commit index. The winner has all these entries (section 5.4.3), and need not reply to their
  /// clients again.
  log_index commit;
  TROUPE_CODED_FIELDS("vote_reply", 4, term, granted, commit);
};

/// AppendEntries (section 5.3). A heartbeat if it has no entries.
struct append_request {
  term_number term;
  sequence_number sequence; ///< echoed in the response
  log_index previous_index;
  term_number previous_term;
  log_index commit; ///< the leader's commit index; may exceed the last entry in this message
  std::vector<raft::entry_ptr> entries; ///< consecutive, starting at previous_index + 1
  TROUPE_CODED_FIELDS("append_request", 5, term, sequence, previous_index, previous_term, commit, entries);
};

/// AppendEntries succeeded, and the entries are durable.
struct append_accepted {
  term_number term;
  sequence_number sequence;
  log_index match; ///< the last index that the request proved to match the leader's log
  TROUPE_CODED_FIELDS("append_accepted", 6, term, sequence, match);
};

/// AppendEntries failed: the consistency check did not pass, or the request's term is stale.
struct append_rejected {
  term_number term;
  sequence_number sequence; ///< 0 if the request's term was stale
  /// The term of the conflicting entry and the follower's first index of that term. If the follower's log is
  /// too short, 0 and its last index + 1 (end of section 5.3).
  term_number conflict_term;
  log_index conflict_index;
  TROUPE_CODED_FIELDS("append_rejected", 7, term, sequence, conflict_term, conflict_index);
};

/// Announces the commit index when no append is due to carry it. Has no response.
struct commit_notice {
  term_number term;
  log_index commit; ///< applies only to entries that the follower has matched in this term
  TROUPE_CODED_FIELDS("commit_notice", 8, term, commit);
};

/// TimeoutNow: tells the transferee to start an election immediately (thesis 3.10).
struct timeout_now {
  term_number term;
  TROUPE_CODED_FIELDS("timeout_now", 9, term);
};

/// One chunk of InstallSnapshot (section 7), for a follower that needs compacted entries. See
/// core::send_snapshot and core::install_snapshot.
struct snapshot_chunk {
  term_number term;
  sequence_number sequence;
  log_index last_index; ///< the last entry that the snapshot replaces
  term_number last_term;
  std::vector<replica_id> voters; ///< the configuration as of last_index
  std::vector<replica_id> learners;
  std::uint64_t offset = 0; ///< byte offset of `data` in the snapshot
  std::string data;
  bool done = false; ///< true for the last chunk
  TROUPE_CODED_FIELDS("snapshot_chunk", 10, term, sequence, last_index, last_term, voters, learners, offset,
                      data, done);
};

/// The InstallSnapshot response. Acknowledges the data before `next_offset`, or reports completion in
/// `match`.
struct snapshot_reply {
  term_number term;
  sequence_number sequence;
  std::uint64_t next_offset = 0;
  log_index match; ///< the snapshot's last index; 0 while chunks are missing
  TROUPE_CODED_FIELDS("snapshot_reply", 11, term, sequence, next_offset, match);
};

/// Asks a voter for its part of an on-demand lease (thesis 6.4.1). See protocol/raft/lease.cpp.
struct lease_request {
  term_number term;
  sequence_number sequence; ///< echoed in the response
  TROUPE_CODED_FIELDS("lease_request", 12, term, sequence);
};

/// The sender promises not to vote, even for itself, for raft::options::promise_time after it received the
/// request. Only a leadership transfer releases it earlier.
struct lease_promise {
  term_number term;
  sequence_number sequence;
  TROUPE_CODED_FIELDS("lease_promise", 13, term, sequence);
};

/// Asks a voter to confirm that the sender still leads, for a ReadIndex round (thesis 6.4). See
/// protocol/raft/read_index.cpp.
struct confirm_request {
  term_number term;
  sequence_number sequence; ///< echoed in the response
  TROUPE_CODED_FIELDS("confirm_request", 14, term, sequence);
};

/// The sender had not voted in a later term when the request arrived. It says nothing about the sender's log
/// and promises nothing, so it does not wait for the disk.
struct confirm_reply {
  term_number term;
  sequence_number sequence;
  TROUPE_CODED_FIELDS("confirm_reply", 15, term, sequence);
};

using peer_message =
    std::variant<pre_vote_request, pre_vote_reply, vote_request, vote_reply, append_request, append_accepted,
                 append_rejected, commit_notice, timeout_now, snapshot_chunk, snapshot_reply, lease_request,
                 lease_promise, confirm_request, confirm_reply>;

/// Identifies a leader's message. Includes the term, because sequence numbers restart in each term.
struct message_id {
  term_number term;
  sequence_number sequence;
  auto operator<=>(const message_id&) const = default;
};

} // namespace troupe
