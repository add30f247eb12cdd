#pragma once
// What nodes exchange besides the messages of Raft. Each start of a node opens a session (Raft
// thesis 6.3), and numbers its writes within that.

#include "protocol/added_field.hpp"
#include "protocol/client_messages.hpp"
#include "protocol/cluster/bootstrap_messages.hpp"
#include "protocol/cluster/clock_messages.hpp"

#include <boost/mp11/list.hpp>

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace troupe {

/// The limit on the size of a node's command, and on that of a reply.
inline constexpr std::size_t max_node_payload_bytes = 32 << 20;

/// The beginning of the reason why a read has failed, if the state machine has thrown. Its message follows.
inline constexpr std::string_view read_has_thrown = "the read has thrown: ";

// ---- administration. Its operations are numbered like writes, but the state machine does not see them.

/// Removes the member of this name.
struct remove_member {
  std::string name;
  replica_id last_id = {}; ///< the highest that the caller's node knew, so that no successor is removed
  /// The members that the leader can reach. It fills them in, so that all members decide alike.
  std::vector<replica_id> reachable = {};
  bool operator==(const remove_member&) const = default;
  TROUPE_CODED_FIELDS("remove_member", 1, name, last_id, reachable);
};

/// Makes each member send a `state_hash`.
struct compare_states {
  bool operator==(const compare_states&) const = default;
  TROUPE_CODED_FIELDS("compare_states", 2);
};

using admin_operation = std::variant<remove_member, compare_states>;

/// The member has left the table. It votes until the configuration has followed.
struct member_removed {
  replica_id id;
  TROUPE_CODED_FIELDS("member_removed", 1, id);
};

/// The members hash their states at this index.
struct comparison_begun {
  log_index index;
  TROUPE_CODED_FIELDS("comparison_begun", 2, index);
};

/// The operation was committed, but has no effect.
struct admin_rejected {
  std::string reason;
  TROUPE_CODED_FIELDS("admin_rejected", 3, reason);
};

using admin_result = std::variant<admin_rejected, member_removed, comparison_begun>;

// ---- requests and sessions

/// Identifies one start of a node. It is random, and 0 means none.
using session_id = strong_uint<struct session_tag>;

/// The place of a write in its session.
struct write_sequence {
  session_id session;
  std::uint64_t number = 0;       ///< consecutive, from 1
  std::uint64_t acknowledged = 0; ///< the node has the replies up to this number, so they can be freed
  bool operator==(const write_sequence&) const = default;
  TROUPE_FIELDS("write_sequence", session, number, acknowledged);
};

/// A write or an administrative operation. In its id, the client is the node that has submitted it.
struct node_request {
  request_id id;
  troupe::command command;                               ///< empty for an operation
  std::optional<write_sequence> sequence = std::nullopt; ///< absent only in a course replica's log
  encoding::added<1, std::optional<admin_operation>> admin = {};

  /// Whether it has either a command, or an operation and a sequence.
  bool is_valid() const { return admin.value ? sequence && command.empty() : !command.empty(); }
  TROUPE_CODED_FIELDS("node_request", 4, id, command, sequence, admin);
};

/// Replaces a node's session, unless that is another one than `replaces`. So a delayed request of an earlier
/// start cannot close the session of a later one.
struct open_session {
  replica_id node;
  session_id session;
  session_id replaces;
  TROUPE_CODED_FIELDS("open_session", 5, node, session, replaces);
};

/// From the leader: it has not appended this write. The number 0 stands for the `open_session`.
struct write_rejected {
  session_id session;
  std::uint64_t number = 0;
  TROUPE_CODED_FIELDS("write_rejected", 20, session, number);
};

/// From any member to the node that has submitted them: it has executed the writes up to this number.
struct writes_executed {
  session_id session;
  std::uint64_t number = 0;
  /// How long each further write of that session would take it, given its other work.
  duration cost{0};
  TROUPE_CODED_FIELDS("writes_executed", 21, session, number, cost);
};

/// The hash of the sender's state machine, where its log has this `compare_states`.
struct state_hash {
  request_id comparison;
  std::uint64_t value = 0;
  TROUPE_CODED_FIELDS("state_hash", 9, comparison, value);
};

/// From the leader: the receiver no longer has entries that it had acknowledged.
struct entries_lost {
  log_index acknowledged;
  TROUPE_CODED_FIELDS("entries_lost", 13, acknowledged);
};

/// The entry that makes an empty directory a member, in place of any member of its name. It has no effect
/// unless `last_id` and `replaces` are still current.
struct admit_member {
  std::string name;
  std::string address;
  cluster::directory_id directory = 0;
  replica_id last_id;
  session_id replaces; ///< the session of the member with this name
  TROUPE_FIELDS("admit_member", name, address, directory, last_id, replaces);
};

/// The sender may have lost responses that it had for the receiver. It will answer later writes.
struct responses_lost {
  session_id session;
  std::uint64_t last_number = 0; ///< the highest of the writes of that session that it has rejected
  TROUPE_CODED_FIELDS("responses_lost", 14, session, last_number);
};

/// To the leader, which answers with `delivery_confirmed`. The earlier writes have then arrived.
struct delivery_probe {
  session_id session;
  std::uint64_t sends = 0; ///< how often the node had sent any write
  TROUPE_CODED_FIELDS("delivery_probe", 22, session, sends);
};

struct delivery_confirmed {
  delivery_probe probe;
  TROUPE_CODED_FIELDS("delivery_confirmed", 23, probe);
};

// ---- upgrades. The leader proposes these entries, and one that is out of date has no effect.

/// Ends a range of the log, for which the members then report the hash of their replies.
struct reply_mark {
  log_index previous; ///< the last mark
  bool operator==(const reply_mark&) const = default;
  TROUPE_CODED_FIELDS("reply_mark", 1, previous);
};

/// The hash that a majority of the voters had at a mark.
struct reply_record {
  log_index mark;
  std::optional<std::uint64_t> hash; ///< absent if no majority has agreed
  bool operator==(const reply_record&) const = default;
  TROUPE_CODED_FIELDS("reply_record", 2, mark, hash);
};

/// All members run this version or a later one.
struct raise_version {
  std::uint32_t version = 0;
  replica_id last_id; ///< the highest that the leader knew, so that no member has joined since
  bool operator==(const raise_version&) const = default;
  TROUPE_CODED_FIELDS("raise_version", 3, version, last_id);
};

using upgrade_entry = std::variant<reply_mark, reply_record, raise_version>;

/// The hashes of the replies that have no record yet. Snapshots store this.
struct reply_hashes {
  log_index recorded = {}; ///< the last mark that has its record
  log_index mark = {};     ///< the last mark
  log_index last_write = {};
  std::uint64_t marked = 0;  ///< of the replies between those two marks
  std::uint64_t running = 0; ///< of the later ones

  bool awaits_record() const { return mark != recorded; }
  bool operator==(const reply_hashes&) const = default;
  TROUPE_FIELDS("reply_hashes", recorded, mark, last_write, marked, running);
};

struct reply_report {
  reply_hashes hashes = {};
  std::optional<log_index> replay_end = {}; ///< the last write before this start, once the node has got there
  bool abstains = false;                    ///< its directory has other hashes, or may still have
  /// It can agree, but not outvote: some of the replies without a record have come in a snapshot from the
  /// leader, or contradict an earlier report.
  bool is_second_hand = false;

  /// Whether records cover the whole replay.
  bool is_compared() const { return replay_end && hashes.recorded >= *replay_end; }
  bool operator==(const reply_report&) const = default;
  TROUPE_FIELDS("reply_report", hashes, replay_end, abstains, is_second_hand);
};

struct reply_vote {
  reply_report report = {};
  /// The vote counts only if these members have the same hashes, because they may have answered otherwise.
  std::vector<replica_id> witnesses = {};
  bool operator==(const reply_vote&) const = default;
  TROUPE_FIELDS("reply_vote", report, witnesses);
};

/// A node that holds replies asks all members for their hashes. Each answers once it has got that far.
struct computed_replies {
  reply_vote vote;
  bool is_question = false;
  TROUPE_CODED_FIELDS("computed_replies", 24, vote, is_question);
};

// ---- reads and health

/// Asks the leader for a read index (Raft thesis 6.4), for all reads that the sender has got so far.
struct read_index_request {
  session_id session;
  std::uint64_t number = 0; ///< unique within the session
  term_number term;         ///< see `raft::forwarded_read`
  bool needs_time = false;  ///< one of the reads gets the log time
  TROUPE_CODED_FIELDS("read_index_request", 15, session, number, term, needs_time);
};

struct read_index_response {
  session_id session;
  std::uint64_t number = 0;
  std::optional<log_index> index; ///< absent if the sender does not lead, or is busy
  wall_time min_time = {};        ///< the reads should also wait for an entry that is at least so recent
  TROUPE_CODED_FIELDS("read_index_response", 16, session, number, index, min_time);
};

/// What each member tells all others, several times a second.
struct member_report {
  log_index applied;
  log_index stored;
  bool is_fit = false;  ///< to become the leader
  bool is_full = false; ///< its log can take no further entry
  std::uint32_t program_version = 0;
  std::uint32_t cluster_version = 0; ///< as far as it has applied the log
  reply_report replies = {};
  encoding::added<1, std::vector<replica_id>> witnesses = {}; ///< see `reply_vote`
  TROUPE_CODED_FIELDS("member_report", 17, applied, stored, is_fit, is_full, program_version, cluster_version,
                      replies, witnesses);
};

// ---- leadership transfers

/// Asks the leader to hand over. Only the leader of this term does, so a delayed request has no effect.
struct transfer_request {
  std::uint64_t number = 0; ///< unique within the sender's session
  std::string to;           ///< a member's name; empty for any fit one
  term_number term;
  TROUPE_CODED_FIELDS("transfer_request", 18, number, to, term);
};

/// The leader does not hand over. Otherwise there is no response, and the sender sees the next leader.
struct transfer_declined {
  std::uint64_t number = 0;
  term_number term = {};
  std::string reason = {};   ///< empty if the named member is the leader itself
  bool is_permanent = false; ///< asking again soon would not help
  TROUPE_CODED_FIELDS("transfer_declined", 19, number, term, reason, is_permanent);
};

/// What the routers of the nodes send to each other, and likewise their supervisors.
using router_message =
    std::variant<node_request, open_session, write_rejected, writes_executed, responses_lost, delivery_probe,
                 delivery_confirmed, read_index_request, read_index_response>;
using supervisor_message =
    std::variant<member_report, cluster::clock_request, cluster::clock_response, state_hash, entries_lost,
                 transfer_request, transfer_declined, computed_replies>;
using node_message = boost::mp11::mp_append<router_message, supervisor_message>;

} // namespace troupe
