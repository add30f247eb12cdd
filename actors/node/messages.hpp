#pragma once
// The in-process messages that only the actors of a `troupe::node` exchange. interfaces.hpp says who sends
// each.

#include "actors/messages.hpp"
#include "actors/node/applier/node_members.hpp"
#include "actors/node/applier/reply_ledger.hpp"
#include "actors/node/network/connection_table.hpp"
#include "actors/node/submission.hpp"
#include "actors/trace/content.hpp"
#include "protocol/raft/step.hpp"

namespace troupe::actors {

// ---- to the network actor

/// A connection to a peer works, for the first time or again. Earlier messages to it may be lost.
struct peer_connected {
  replica_id peer;
  std::uint64_t connection = 0; ///< see `peer_connections::connection_to`
  TROUPE_FIELDS("peer_connected", peer);
};

/// What has happened on the connections to the peers, in order.
struct peer_events {
  using event = std::variant<raft::received, raft::connection_closed, raft::link_progress, peer_connected,
                             cluster::position_received>;
  std::vector<event> list;
  /// The events are not traced, because the trace records what the other actors get.
  TROUPE_FIELDS("peer_events");
};

/// What a peer has sent to this node's router and supervisor.
struct from_node {
  replica_id from;
  std::vector<node_message> messages;
  TROUPE_FIELDS("from_node", from, messages);
};

/// Messages for a peer, or for all if `to` is `no_replica`.
struct to_node {
  replica_id to;
  std::vector<node_message> messages;
  /// From the last `peer_connected` that the router has handled. It sends its writes again after a later one.
  std::uint64_t connection = 0;
  TROUPE_FIELDS("to_node", to, messages);
};

/// The answer to a `join_request`.
struct join_response {
  endpoint to;
  frames::bootstrap_reply reply;
  TROUPE_FIELDS("join_response");
};

// ---- to the router

/// The calls that the application has made.
struct submitted {
  std::vector<submission> list;
  TROUPE_FIELDS("submitted", list);
};

struct from_router {
  replica_id from;
  std::vector<router_message> messages;
  TROUPE_FIELDS("from_router", from, messages);
};

/// What the router must know of the node's health.
struct node_conditions {
  log_index commit = {};
  wall_time last_timestamp = {};
  bool is_time_settled = false; ///< the log time will not jump any more
  bool can_commit = true;       ///< a majority has room on its disks, and no commit is overdue
  bool is_disk_full = false;
  bool holds_writes = false;              ///< see `node_view::holds_writes`
  bool is_replay_compared = false;        ///< until then, only stale reads may begin
  std::string conflict = {};              ///< why no request may begin; see `admission::describe_conflict`
  std::vector<replica_id> reachable = {}; ///< see `admission::reachable_members`
  std::vector<replica_id> voters =
      {};                 ///< those that have reported within a second, and this node if it votes
  std::size_t quorum = 1; ///< how many of those make a majority together with the silent ones
  TROUPE_FIELDS("node_conditions", is_time_settled, can_commit, is_disk_full);
};

/// The answers to `read_requests`. Each node waits for the index itself.
struct read_indexes {
  log_index index; ///< for those that are ready
  std::vector<raft::read_ready> ready;
  std::vector<raft::rejected_read> rejected;
  wall_time log_time = {};       ///< what an entry would get now
  wall_time last_timestamp = {}; ///< of the last entry
  TROUPE_FIELDS("read_indexes", index, ready, rejected);
};

struct propose_upgrade {
  upgrade_entry entry;
  TROUPE_FIELDS("propose_upgrade", entry);
};

struct origin_progress {
  replica_id origin;
  writes_executed executed;
  TROUPE_FIELDS("origin_progress", origin, executed);
};

/// What the applier has done with the writes of all nodes. It does not report each: see `execution_reporter`.
struct execution_report {
  std::vector<origin_progress> list;
  std::vector<std::uint64_t> skipped; ///< the numbers of this node's writes that came out of turn
  TROUPE_FIELDS("execution_report", list, skipped);
};

/// This node's session in the replicated state.
struct current_session {
  session_id session;
  bool is_answer = false; ///< to this start's `open_session`, whose entry it has applied or may have missed
  TROUPE_FIELDS("current_session", session, is_answer);
};

/// The applier has finished so many further reads.
struct reads_finished {
  bool are_stale = false;
  std::size_t count = 0;
  TROUPE_FIELDS("reads_finished", are_stale, count);
};

/// A deadline of a request may have passed.
struct router_tick {
  instant deadline; ///< on the node's clock
  TROUPE_FIELDS("router_tick");
};

// ---- to the applier

/// A write of this node that has got its number.
struct awaited_write {
  std::uint64_t number = 0;
  request_ticket ticket = 0;
  caller_ptr caller; ///< null for an administrative operation
  log_index index{}; ///< of its entry, once the applier has executed that
};

/// Committed entries, and this node's writes that have been numbered since the last such message.
struct apply_entries {
  std::vector<raft::entry_ptr> entries;
  std::vector<awaited_write> awaited;
  bool returns_credit = false; ///< as in `committed`
  /// The entries are not traced, because the `committed` that causes this message has them.
  TROUPE_FIELDS("apply_entries");
};

/// A read that may be executed once the log has been applied up to `index`. Until `patient_until`, it also
/// waits for a better state: one that has `wanted_index`, and an entry from `min_time` or later.
struct indexed_read {
  submission request;
  log_index index = {};
  log_index wanted_index = {};
  wall_time min_time = {};
  instant patient_until = {};
  TROUPE_FIELDS("indexed_read", request, index);
};

struct local_reads {
  bool are_stale = false;
  std::vector<indexed_read> list;
  TROUPE_FIELDS("local_reads", are_stale, list);
};

/// The program that a member has last announced.
struct peer_program {
  replica_id id;
  session_id session = {}; ///< of that start
  bool is_same = false;    ///< as this node's
  bool is_reached = false; ///< what this node sends may arrive there
  bool operator==(const peer_program&) const = default;
  TROUPE_FIELDS("peer_program", id, session, is_same, is_reached);
};

struct programs_changed {
  std::vector<peer_program> list;
  TROUPE_FIELDS("programs_changed", list);
};

struct peer_replies {
  replica_id from;
  computed_replies message;
  TROUPE_FIELDS("peer_replies", from, message);
};

/// The kinds of the applier's work.
enum class work_kind { read, entry, load, snapshot, backup, hash };
constexpr std::string_view to_string(work_kind kind) {
  constexpr std::string_view names[] = {"read", "entry", "load", "snapshot", "backup", "hash"};
  return names[static_cast<std::size_t>(kind)];
}

/// Go on with this work, now that the messages that had arrived meanwhile have been handled.
struct next_turn {
  work_kind work = work_kind::entry;
  TROUPE_FIELDS("next_turn", work);
};

/// A read or a backup that had to wait may be ready.
struct applier_tick {
  instant deadline; ///< on the node's clock
  TROUPE_FIELDS("applier_tick");
};

/// Show that the state machine is alive, and compact the log if it lacks room.
struct progress_tick {
  room_level room = room_level::ample;
  bool leaves_share = false; ///< until the next tick; see `laggard_watch`
  TROUPE_FIELDS("progress_tick");
};

/// Take a snapshot that reaches at least to this index.
struct snapshot_wanted {
  log_index index;
  TROUPE_FIELDS("snapshot_wanted", index);
};

// ---- to the supervisor

/// Calls of `remove_member`, `compare_states`, `transfer_leadership` and `snapshot`.
struct admin_calls {
  std::vector<submission> list;
  TROUPE_FIELDS("admin_calls");
};

/// An administrative operation of this node has been executed.
struct admin_executed {
  request_ticket ticket = 0;
  admin_result result;
  TROUPE_FIELDS("admin_executed", result);
};

/// The router has given up an administrative operation.
struct admin_failed {
  request_ticket ticket = 0;
  reply result;
  TROUPE_FIELDS("admin_failed");
};

struct from_supervisor {
  replica_id from;
  supervisor_message message;
  TROUPE_FIELDS("from_supervisor", from, message);
};

/// The members, as of the last entry that the applier has applied.
struct members_changed {
  node_members table;
  term_number term; ///< of that entry
  TROUPE_FIELDS("members_changed", table);
};

/// The hashes of the replies and the cluster's version, as of the last entry that the applier has applied.
struct replies_changed {
  reply_vote vote = {};
  std::uint32_t version = 0;
  std::optional<index_range> disagreement = {}; ///< see `reply_ledger`
  bool is_waiting = true;                       ///< see `reply_quorum`
  std::vector<replica_id> dissenters = {}; ///< the voters with other replies, while neither has a majority
  std::string unreadable_entry = {};       ///< see `state_machine`; only with a disagreement or dissenters
  bool operator==(const replies_changed&) const = default;
  TROUPE_FIELDS("replies_changed", vote, version, disagreement, is_waiting, dissenters);
};

/// A snapshot has failed, or one has succeeded after that.
struct snapshot_outcome {
  std::string problem; ///< empty for a success
  bool is_out_of_space = false;
  TROUPE_FIELDS("snapshot_outcome", problem);
};

struct connections_changed {
  connection_table table;
  TROUPE_FIELDS("connections_changed");
};

/// An empty directory asks to become a member.
struct join_request {
  endpoint from;
  cluster::bootstrap_request request;
  TROUPE_FIELDS("join_request");
};

/// A member has refused this node, because it has left the cluster.
struct node_removed {
  TROUPE_FIELDS("node_removed");
};

/// A process of a peer has announced itself.
struct peer_started {
  replica_id id;
  session_id session;
  std::uint64_t program = 0;
  TROUPE_FIELDS("peer_started", id, session, program);
};

/// A member has refused this node, because it has seen it store more than its directory has.
struct directory_refused {
  replica_id witness;
  TROUPE_FIELDS("directory_refused", witness);
};

/// Requests wait at this leader until the log time is settled.
struct settle_time {
  TROUPE_FIELDS("settle_time");
};

/// The node is about to be destroyed.
struct begin_shutdown {
  TROUPE_FIELDS("begin_shutdown");
};

/// Look at this node's health and clock.
struct health_tick {
  TROUPE_FIELDS("health_tick");
};

/// What a trace has of a `submission`, whatever its kind.
struct traced_submission {
  request_id id;
  troupe::command command;
  bool is_read = false;
  std::optional<admin_operation> admin;
  TROUPE_FIELDS("submission", id, command, is_read, admin);
};

} // namespace troupe::actors

template <>
struct troupe::encoding::serializer<troupe::actors::submission> {
  static void write(trace::packer& out, const actors::submission& request) {
    const auto* const admin = request.as<admin_operation>();
    serializer<actors::traced_submission>::write(
        out, {request.id, request.command() ? *request.command() : command(), request.is_read(),
              admin ? std::optional(*admin) : std::nullopt});
  }
};
template <>
struct troupe::trace::printer<troupe::actors::submission> : printer<actors::traced_submission> {};
