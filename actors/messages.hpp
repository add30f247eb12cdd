#pragma once
// The messages between the four actors. interfaces.hpp says who sends each, and what answers it. The messages
// between replicas are in protocol/messages.hpp.

#include "actors/disk/storage.hpp"
#include "actors/trace/fwd.hpp"
#include "protocol/client_messages.hpp"
#include "protocol/cluster/position_report.hpp"
#include "protocol/histogram.hpp"
#include "protocol/messages.hpp"
#include "protocol/raft/step.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace troupe::actors {

// ---- to network

/// The actor may begin to send.
struct start {
  TROUPE_FIELDS("start");
};

/// One complete message read from a socket.
struct datagram {
  std::string bytes;
  /// The bytes are not traced, because the trace records the parsed message.
  TROUPE_FIELDS("datagram");
};

/// Raft messages to send to peers.
struct outbound {
  std::vector<raft::outgoing> messages;
  TROUPE_FIELDS("outbound", messages);
};

/// A reply to send to a client.
struct send_reply {
  client_reply reply;
  TROUPE_FIELDS("send_reply", reply);
};

/// The role, term or leader has changed.
struct role_changed {
  raft::soft_state soft_state;
  bool has_abandoned_backlog = false; ///< it has stepped down because it committed too slowly; not traced
  TROUPE_FIELDS("role_changed", soft_state);
};

/// A follower no longer has entries that it acknowledged to this leader.
struct follower_lost_entries {
  replica_id follower;
  log_index match; ///< the highest index that it acknowledged
  TROUPE_FIELDS("follower_lost_entries", follower, match);
};

/// How far this replica's directory has got; see `cluster::position_report`.
struct log_synced {
  cluster::stored_position recovered, synced;
  TROUPE_FIELDS("log_synced", synced);
};

// ---- to raft. It also takes those inputs of the core that need no translation, such as `raft::propose`.

/// Sets the clock that timestamps new entries.
struct set_log_clock {
  std::int64_t origin_us = 0; ///< log time minus this node's monotonic time
  TROUPE_FIELDS("set_log_clock", origin_us);
};

/// Requests linearizable reads (Raft thesis 6.4).
struct read_requests {
  std::vector<std::uint64_t> ids;
  std::vector<raft::forwarded_read> forwarded = {}; ///< of other replicas, which execute them themselves
  bool empty() const { return ids.empty() && forwarded.empty(); }
  TROUPE_FIELDS("read_requests", ids, forwarded);
};

/// A snapshot of the state machine as of `last_index`; see raft::compact.
struct snapshot_taken {
  log_index last_index;
  raft::snapshot_data_ptr data; ///< from `snapshot_written`
  std::uint64_t keep_entries = 0;
  wall_time time = {};
  TROUPE_FIELDS("snapshot_taken", last_index, keep_entries);
};

/// Asks to be told as soon as the last message from the leader is more recent than `newer_than`.
struct locate_leader {
  instant newer_than;
  TROUPE_FIELDS("locate_leader", newer_than);
};

/// The router has processed a message that had `returns_credit` set; see credit_window.hpp.
struct commit_credit {
  TROUPE_FIELDS("commit_credit");
};

/// All writes up to `number` are durable, and so is the log up to (index, term).
struct write_done {
  std::uint64_t number = 0;
  log_index index;
  term_number term;
  duration sync_time{0};               ///< not traced: the records show it
  raft::staged_snapshot received = {}; ///< see raft::stored
  TROUPE_FIELDS("write_done", number, index, term);
};

/// The log has no room, but the term, the vote and the received snapshot parts of all writes up to `number`
/// are stored.
struct parts_written {
  std::uint64_t number = 0;
  raft::staged_snapshot received = {}; ///< see raft::stored
  TROUPE_FIELDS("parts_written", number);
};

/// The state machine can load this snapshot from the leader, so it may replace the log.
struct snapshot_accepted {
  raft::staged_snapshot staged;
  TROUPE_FIELDS("snapshot_accepted");
};

/// Closes the raft actor's batch of proposals, or the log store's batch of writes.
struct flush {
  TROUPE_FIELDS("flush");
};

/// A deadline of the Raft core may have passed.
struct raft_tick {
  instant deadline; ///< on the replica's clock
  TROUPE_FIELDS("raft_tick", deadline);
};

// ---- to the log store

/// Persists an update.
struct write {
  std::uint64_t number = 0; ///< consecutive sequence number
  raft::storage_write update;
  TROUPE_FIELDS("write", number, update);
};

/// An asynchronous sync has ended.
struct sync_done {
  std::string error; ///< empty on success
  raft::staged_snapshot received = {};
  bool is_full = false;          ///< see `sync_result`
  bool has_stored_parts = false; ///< likewise
  TROUPE_FIELDS("sync_done", error);
};

/// Try again to write what did not fit on the disk.
struct retry_sync {
  TROUPE_FIELDS("retry_sync");
};

/// Stores the next part of a local snapshot. An empty part at offset 0 that is not the last one abandons the
/// unfinished snapshot.
struct write_snapshot {
  raft::snapshot_part part;
  TROUPE_FIELDS("write_snapshot", part);
};

// ---- to the router

/// One `write_snapshot` is done. A fatal error stops the log store, and does not reach the router.
struct snapshot_written {
  raft::staged_snapshot staged;
  std::string error = {};
  /// The snapshot at `staged.last_index` did not fit and was deleted. Its remaining parts get the same
  /// response.
  bool is_out_of_space = false;
  TROUPE_FIELDS("snapshot_written", error);
};

/// All of a leader's snapshot is on the disk, but it has not replaced the log yet.
struct snapshot_received {
  raft::staged_snapshot staged;
  std::string sender; ///< its name
  TROUPE_FIELDS("snapshot_received", sender);
};

/// Newly committed entries, to be applied in order.
struct committed {
  std::vector<raft::entry_ptr> entries;
  bool should_reply = false;   ///< whether this replica replies to the clients; see raft::effects
  bool returns_credit = false; ///< the router must send `commit_credit` once it has applied the entries
  TROUPE_FIELDS("committed", entries, should_reply);
};

/// Replaces the state machine's contents with a snapshot.
struct install_snapshot {
  raft::snapshot_ptr snapshot;
  bool is_from_leader = false; ///< otherwise it was on disk at startup
  bool returns_credit = false; ///< as in `committed`
  TROUPE_FIELDS("install_snapshot", snapshot);
};

/// The log position or reject reason of each proposal, in proposal order.
struct proposal_outcomes {
  std::vector<raft::proposal_outcome> list;
  TROUPE_FIELDS("proposal_outcomes", list);
};

/// Reads that can now be served from the state machine.
struct reads_ready {
  std::vector<raft::read_ready> list;
  TROUPE_FIELDS("reads_ready", list);
};

/// Revokes the leader lease that `reads_ready` granted.
struct lease_expired {
  TROUPE_FIELDS("lease_expired");
};

/// Reads that Raft cannot confirm, each with its reason.
struct reads_rejected {
  std::vector<raft::rejected_read> list;
  TROUPE_FIELDS("reads_rejected", list);
};

/// The leader is alive; see `locate_leader`.
struct leader_contact {
  replica_id leader;
  bool is_indirect = false; ///< reported by peers; this replica has no contact with a leader
  TROUPE_FIELDS("leader_contact", leader, is_indirect);
};

/// Write the next part of a snapshot.
struct snapshot_tick {
  TROUPE_FIELDS("snapshot_tick");
};

/// The latency of replication has changed.
struct timeouts_extended {
  duration extension{0}; ///< to add to the configured timeouts; 0: latency is normal again
  TROUPE_FIELDS("timeouts_extended", extension);
};

/// Raft accepts requests again, so the router can retry those that were rejected under backpressure.
struct backpressure_released {
  TROUPE_FIELDS("backpressure_released");
};

// ---- members and monitoring

/// Asks the leader to move the configuration towards these members, one change at a time.
struct desired_members {
  std::vector<replica_id> ids; ///< sorted
  TROUPE_FIELDS("desired_members", ids);
};

/// Asks how far the log has got.
struct progress_request {
  bool stores_commit = false; ///< also write the commit index, which otherwise waits for the next entry
  TROUPE_FIELDS("progress_request");
};

struct log_progress {
  log_index commit;
  log_index stored;
  wall_time last_timestamp;
  duration write_age{0};               ///< of the oldest write that is not durable yet; 0 if there is none
  std::vector<replica_id> voters = {}; ///< in the latest configuration, which the router may not have yet
  log_index last = {};
  histogram sync_latency = {}; ///< since the start
  TROUPE_FIELDS("log_progress", commit, stored, write_age);
};

/// Asks whether the log can grow, and says which room it must leave until the next request.
struct log_room_request {
  bool keeps_snapshot_room = false; ///< see `disk_log::keep_snapshot_room`
  bool keeps_catch_up_room = false; ///< see `disk_log::keep_catch_up_room`
  TROUPE_FIELDS("log_room_request");
};

struct log_room {
  room_level level = room_level::ample;
  log_index snapshot = {};      ///< of the last one that has durably replaced the log since the start
  std::uint64_t used_bytes = 0; ///< see `disk_log::used_bytes`
  TROUPE_FIELDS("log_room", level);
};

/// Asks for the state of the log store.
struct storage_stats_request {
  TROUPE_FIELDS("storage_stats_request");
};

/// The state of the log store, for monitoring.
struct storage_stats {
  log_index stored;       ///< the last durable index
  histogram sync_latency; ///< since startup
  TROUPE_FIELDS("storage_stats", stored);
};

/// Asks how much space is left.
struct disk_space_request {
  bool keeps_catch_up_room = false; ///< until the next request; see `disk_log::keep_catch_up_room`
  TROUPE_FIELDS("disk_space_request");
};

/// The space that is left for the log and its snapshots, in bytes.
struct disk_space {
  /// The free space, the history, an unpublished local snapshot, compacted segments, and the unused part of
  /// the current segment. It is 0 while a write waits for space, and UINT64_MAX if there is no limit.
  std::uint64_t available = 0;
  std::uint64_t segment_bytes = 0; ///< 0 without a disk
  /// What would be available without the log and its snapshot. 0 if there is no limit.
  std::uint64_t capacity = 0;
  log_index stored = {};   ///< the last entry that these figures include
  log_index snapshot = {}; ///< the last entry of the newest snapshot that has freed its space
  /// The last entry of the newest snapshot that has become durable since the start.
  log_index durable_snapshot = {};
  TROUPE_FIELDS("disk_space", available, segment_bytes);
};

} // namespace troupe::actors
