#pragma once
// Raft peer messages. "Section" refers to the extended Raft paper, "thesis" to Ongaro's dissertation.

#include "protocol/fields.hpp"
#include "protocol/raft/entry.hpp"
#include "protocol/types.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>
#include <vector>

namespace troupe {

/// PreVote (thesis 9.6). Does not change the receiver's state.
struct pre_vote_request {
  static constexpr std::string_view type_name = "pre_vote_request";
  static constexpr std::uint8_t code = 1;
  term_number term; ///< the term that the sender would campaign in
  log_index last_index;
  term_number last_term;
  static constexpr auto fields() {
    return std::tuple{field{"term", &pre_vote_request::term},
                      field{"last_index", &pre_vote_request::last_index},
                      field{"last_term", &pre_vote_request::last_term}};
  }
};

struct pre_vote_reply {
  static constexpr std::string_view type_name = "pre_vote_reply";
  static constexpr std::uint8_t code = 2;
  term_number term;     ///< the responder's current term
  term_number campaign; ///< the term of the request
  bool granted = false;
  /// The responder's leader, if there was contact within the last heartbeat interval.
  replica_id lead = no_replica;
  static constexpr auto fields() {
    return std::tuple{field{"term", &pre_vote_reply::term}, field{"campaign", &pre_vote_reply::campaign},
                      field{"granted", &pre_vote_reply::granted}, field{"lead", &pre_vote_reply::lead}};
  }
};

/// RequestVote (section 5.2).
struct vote_request {
  static constexpr std::string_view type_name = "vote_request";
  static constexpr std::uint8_t code = 3;
  term_number term;
  log_index last_index;
  term_number last_term;
  /// Set during a leadership transfer, which overrides leader stickiness (thesis 3.10).
  bool transfer = false;
  static constexpr auto fields() {
    return std::tuple{field{"term", &vote_request::term}, field{"last_index", &vote_request::last_index},
                      field{"last_term", &vote_request::last_term},
                      field{"transfer", &vote_request::transfer}};
  }
};

struct vote_reply {
  static constexpr std::string_view type_name = "vote_reply";
  static constexpr std::uint8_t code = 4;
  term_number term;
  bool granted = false;
  /// The voter's commit index. The winner has all these entries (section 5.4.3), and need not reply to their
  /// clients again.
  log_index commit;
  static constexpr auto fields() {
    return std::tuple{field{"term", &vote_reply::term}, field{"granted", &vote_reply::granted},
                      field{"commit", &vote_reply::commit}};
  }
};

/// AppendEntries (section 5.3). A heartbeat if it has no entries.
struct append_request {
  static constexpr std::string_view type_name = "append_request";
  static constexpr std::uint8_t code = 5;
  term_number term;
  sequence_number sequence; ///< echoed in the response
  log_index previous_index;
  term_number previous_term;
  log_index commit; ///< the leader's commit index; may exceed the last entry in this message
  std::vector<raft::entry_ptr> entries; ///< consecutive, starting at previous_index + 1
  static constexpr auto fields() {
    return std::tuple{field{"term", &append_request::term},
                      field{"sequence", &append_request::sequence},
                      field{"previous_index", &append_request::previous_index},
                      field{"previous_term", &append_request::previous_term},
                      field{"commit", &append_request::commit},
                      field{"entries", &append_request::entries}};
  }
};

/// AppendEntries succeeded, and the entries are durable.
struct append_accepted {
  static constexpr std::string_view type_name = "append_accepted";
  static constexpr std::uint8_t code = 6;
  term_number term;
  sequence_number sequence;
  log_index match; ///< the last index that the request proved to match the leader's log
  static constexpr auto fields() {
    return std::tuple{field{"term", &append_accepted::term}, field{"sequence", &append_accepted::sequence},
                      field{"match", &append_accepted::match}};
  }
};

/// AppendEntries failed: the consistency check did not pass, or the request's term is stale.
struct append_rejected {
  static constexpr std::string_view type_name = "append_rejected";
  static constexpr std::uint8_t code = 7;
  term_number term;
  sequence_number sequence; ///< 0 if the request's term was stale
  /// The term of the conflicting entry and the follower's first index of that term. If the follower's log is
  /// too short, 0 and its last index + 1 (end of section 5.3).
  term_number conflict_term;
  log_index conflict_index;
  static constexpr auto fields() {
    return std::tuple{field{"term", &append_rejected::term}, field{"sequence", &append_rejected::sequence},
                      field{"conflict_term", &append_rejected::conflict_term},
                      field{"conflict_index", &append_rejected::conflict_index}};
  }
};

/// Announces the commit index when no append is due to carry it. Has no response.
struct commit_notice {
  static constexpr std::string_view type_name = "commit_notice";
  static constexpr std::uint8_t code = 8;
  term_number term;
  log_index commit; ///< applies only to entries that the follower has matched in this term
  static constexpr auto fields() {
    return std::tuple{field{"term", &commit_notice::term}, field{"commit", &commit_notice::commit}};
  }
};

/// TimeoutNow: tells the transferee to start an election immediately (thesis 3.10).
struct timeout_now {
  static constexpr std::string_view type_name = "timeout_now";
  static constexpr std::uint8_t code = 9;
  term_number term;
  static constexpr auto fields() { return std::tuple{field{"term", &timeout_now::term}}; }
};

/// One chunk of InstallSnapshot (section 7), for a follower that needs compacted entries. See
/// core::send_snapshot and core::install_snapshot.
struct snapshot_chunk {
  static constexpr std::string_view type_name = "snapshot_chunk";
  static constexpr std::uint8_t code = 10;
  term_number term;
  sequence_number sequence;
  log_index last_index; ///< the last entry that the snapshot replaces
  term_number last_term;
  std::vector<replica_id> voters; ///< the configuration as of last_index
  std::vector<replica_id> learners;
  std::uint64_t offset = 0; ///< byte offset of `data` in the snapshot
  std::string data;
  bool done = false; ///< true for the last chunk
  static constexpr auto fields() {
    return std::tuple{field{"term", &snapshot_chunk::term},
                      field{"sequence", &snapshot_chunk::sequence},
                      field{"last_index", &snapshot_chunk::last_index},
                      field{"last_term", &snapshot_chunk::last_term},
                      field{"voters", &snapshot_chunk::voters},
                      field{"learners", &snapshot_chunk::learners},
                      field{"offset", &snapshot_chunk::offset},
                      field{"data", &snapshot_chunk::data},
                      field{"done", &snapshot_chunk::done}};
  }
};

/// The InstallSnapshot response. Acknowledges the data before `next_offset`, or reports completion in
/// `match`.
struct snapshot_reply {
  static constexpr std::string_view type_name = "snapshot_reply";
  static constexpr std::uint8_t code = 11;
  term_number term;
  sequence_number sequence;
  std::uint64_t next_offset = 0;
  log_index match; ///< the snapshot's last index; 0 while chunks are missing
  static constexpr auto fields() {
    return std::tuple{field{"term", &snapshot_reply::term}, field{"sequence", &snapshot_reply::sequence},
                      field{"next_offset", &snapshot_reply::next_offset},
                      field{"match", &snapshot_reply::match}};
  }
};

/// Asks a voter for its part of an on-demand lease (thesis 6.4.1). See protocol/raft/lease.cpp.
struct lease_request {
  static constexpr std::string_view type_name = "lease_request";
  static constexpr std::uint8_t code = 12;
  term_number term;
  sequence_number sequence; ///< echoed in the response
  static constexpr auto fields() {
    return std::tuple{field{"term", &lease_request::term}, field{"sequence", &lease_request::sequence}};
  }
};

/// The sender promises not to vote, even for itself, for raft::options::promise_time after it received the
/// request. Only a leadership transfer releases it earlier.
struct lease_promise {
  static constexpr std::string_view type_name = "lease_promise";
  static constexpr std::uint8_t code = 13;
  term_number term;
  sequence_number sequence;
  static constexpr auto fields() {
    return std::tuple{field{"term", &lease_promise::term}, field{"sequence", &lease_promise::sequence}};
  }
};

using peer_message = std::variant<pre_vote_request, pre_vote_reply, vote_request, vote_reply, append_request,
                                  append_accepted, append_rejected, commit_notice, timeout_now,
                                  snapshot_chunk, snapshot_reply, lease_request, lease_promise>;

/// Identifies a leader's message. Includes the term, because sequence numbers restart in each term.
struct message_id {
  term_number term;
  sequence_number sequence;
  auto operator<=>(const message_id&) const = default;
};

} // namespace troupe
