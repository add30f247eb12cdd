#pragma once
// The in-process messages of the raft and log store actors, and of the course replica's network and router.
// Wire messages are in protocol/messages.hpp.
//
// clang-format off
//
//   from         to          messages
//   transport    network     datagram
//   network      router      client_request
//   router       network     send_reply
//   network      raft        raft::received
//   raft         network     outbound, role_changed, follower_lost_entries
//   router       raft        propose, read_requests, locate_leader, snapshot_taken, desired_members,
//                            commit_credit, advance_time, set_log_clock, storage_stats_request
//   raft         router      role_changed, committed, install_snapshot, proposal_outcomes, reads_ready,
//                            reads_rejected, lease_expired, leader_contact, backpressure_released,
//                            timeouts_extended, storage_stats
//   raft         log store   write
//   log store    raft        write_done
//   router       log store   write_snapshot, disk_space_request
//   log store    router      snapshot_written, disk_space
//
// clang-format on

#include "protocol/client_messages.hpp"
#include "protocol/histogram.hpp"
#include "protocol/messages.hpp"
#include "protocol/raft/step.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::actors {

// ---- to network

/// Sent to the network and Raft actors once all actors have been spawned.
struct start {
  static constexpr std::string_view type_name = "start";
  static constexpr auto fields() { return std::tuple{}; }
};

/// One complete message read from a socket.
struct datagram {
  static constexpr std::string_view type_name = "datagram";
  std::string bytes;
  /// The bytes are not traced, because the trace records the parsed message.
  static constexpr auto fields() { return std::tuple{}; }
};

/// Raft messages to send to peers.
struct outbound {
  static constexpr std::string_view type_name = "outbound";
  std::vector<raft::outgoing> messages;
  static constexpr auto fields() { return std::tuple{field{"messages", &outbound::messages}}; }
};

/// A reply to send to a client.
struct send_reply {
  static constexpr std::string_view type_name = "send_reply";
  client_reply reply;
  static constexpr auto fields() { return std::tuple{field{"reply", &send_reply::reply}}; }
};

/// The role, term or leader has changed. Also sent to the router.
struct role_changed {
  static constexpr std::string_view type_name = "role_changed";
  raft::soft_state soft_state;
  static constexpr auto fields() { return std::tuple{field{"soft_state", &role_changed::soft_state}}; }
};

/// A follower no longer has entries that it acknowledged to this leader.
struct follower_lost_entries {
  static constexpr std::string_view type_name = "follower_lost_entries";
  replica_id follower;
  log_index match; ///< the highest index that it acknowledged
  static constexpr auto fields() {
    return std::tuple{field{"follower", &follower_lost_entries::follower},
                      field{"match", &follower_lost_entries::match}};
  }
};

// ---- to raft

/// Asks the leader to append writes to the log. The response is `proposal_outcomes`.
struct propose {
  static constexpr std::string_view type_name = "propose";
  std::vector<raft::entry_data> requests;
  std::optional<raft::proposal_base> base = std::nullopt; ///< see `raft::propose`
  static constexpr auto fields() {
    return std::tuple{field{"requests", &propose::requests}, field{"base", &propose::base}};
  }
};

/// Asks the leader to append an entry that advances log time, so that a key can expire.
struct advance_time {
  static constexpr std::string_view type_name = "advance_time";
  static constexpr auto fields() { return std::tuple{}; }
};

/// Sets the clock that timestamps new entries.
struct set_log_clock {
  static constexpr std::string_view type_name = "set_log_clock";
  std::int64_t origin_us = 0; ///< log time minus this node's monotonic time
  static constexpr auto fields() { return std::tuple{field{"origin_us", &set_log_clock::origin_us}}; }
};

/// Requests linearizable reads (Raft thesis 6.4). Each id returns in `reads_ready` or `reads_rejected`.
struct read_requests {
  static constexpr std::string_view type_name = "read_requests";
  std::vector<std::uint64_t> ids;
  std::vector<raft::forwarded_read> forwarded = {}; ///< only in a server
  bool empty() const { return ids.empty() && forwarded.empty(); }
  static constexpr auto fields() {
    return std::tuple{field{"ids", &read_requests::ids}, field{"forwarded", &read_requests::forwarded}};
  }
};

/// A snapshot of the state machine as of `last_index`; see raft::compact.
struct snapshot_taken {
  static constexpr std::string_view type_name = "snapshot_taken";
  log_index last_index;
  raft::snapshot_data_ptr data; ///< from `snapshot_written`
  std::uint64_t keep_entries = 0;
  wall_time time = {};
  static constexpr auto fields() {
    return std::tuple{field{"last_index", &snapshot_taken::last_index},
                      field{"keep_entries", &snapshot_taken::keep_entries}};
  }
};

/// Requests a `leader_contact` as soon as the last message from the leader is more recent than `newer_than`.
struct locate_leader {
  static constexpr std::string_view type_name = "locate_leader";
  instant newer_than;
  static constexpr auto fields() { return std::tuple{field{"newer_than", &locate_leader::newer_than}}; }
};

/// Transfers leadership (Raft thesis 3.10) if this replica is the leader. `no_replica` selects the most
/// up-to-date follower.
struct transfer_leadership {
  static constexpr std::string_view type_name = "transfer_leadership";
  replica_id to;
  static constexpr auto fields() { return std::tuple{field{"to", &transfer_leadership::to}}; }
};

/// Proposes a configuration change if this replica is the leader.
struct reconfigure {
  static constexpr std::string_view type_name = "reconfigure";
  raft::configuration configuration;
  static constexpr auto fields() { return std::tuple{field{"configuration", &reconfigure::configuration}}; }
};

/// Asks the leader to move the configuration towards these members, one change at a time.
struct desired_members {
  static constexpr std::string_view type_name = "desired_members";
  std::vector<replica_id> ids; ///< sorted
  static constexpr auto fields() { return std::tuple{field{"ids", &desired_members::ids}}; }
};

/// The router has processed a message that had `returns_credit` set; see credit_window.hpp.
struct commit_credit {
  static constexpr std::string_view type_name = "commit_credit";
  static constexpr auto fields() { return std::tuple{}; }
};

/// The response is `storage_stats`.
struct storage_stats_request {
  static constexpr std::string_view type_name = "storage_stats_request";
  static constexpr auto fields() { return std::tuple{}; }
};

/// All writes up to `number` are durable, and so is the log up to (index, term).
struct write_done {
  static constexpr std::string_view type_name = "write_done";
  std::uint64_t number = 0;
  log_index index;
  term_number term;
  duration sync_time{0};               ///< not traced: the records show it
  raft::staged_snapshot received = {}; ///< see raft::stored
  static constexpr auto fields() {
    return std::tuple{field{"number", &write_done::number}, field{"index", &write_done::index},
                      field{"term", &write_done::term}};
  }
};

/// Closes a batch of proposals. The Raft actor sends it to itself along the request path: through the network
/// actor and the router, unless they run on another thread. It therefore arrives after every request that was
/// in flight when the batch was opened. The log store closes a batch of writes in the same way.
struct flush {
  static constexpr std::string_view type_name = "flush";
  static constexpr auto fields() { return std::tuple{}; }
};
/// The Raft actor's timer.
struct raft_tick {
  static constexpr std::string_view type_name = "raft_tick";
  instant deadline; ///< on the replica's clock
  static constexpr auto fields() { return std::tuple{field{"deadline", &raft_tick::deadline}}; }
};

// ---- to the log store

/// Persists an update. The log store acknowledges it with `write_done`.
struct write {
  static constexpr std::string_view type_name = "write";
  std::uint64_t number = 0; ///< consecutive sequence number
  raft::storage_write update;
  static constexpr auto fields() {
    return std::tuple{field{"number", &write::number}, field{"update", &write::update}};
  }
};

/// Sent by the log store to itself when an asynchronous sync completes.
struct sync_done {
  static constexpr std::string_view type_name = "sync_done";
  std::string error; ///< empty on success
  raft::staged_snapshot received = {};
  bool is_full = false; ///< see `sync_result`
  static constexpr auto fields() { return std::tuple{field{"error", &sync_done::error}}; }
};

/// The log store's timer: try again to write what did not fit on the disk.
struct retry_sync {
  static constexpr std::string_view type_name = "retry_sync";
  static constexpr auto fields() { return std::tuple{}; }
};

/// The response is `disk_space`. It is sent at once, also while the disk is full.
struct disk_space_request {
  static constexpr std::string_view type_name = "disk_space_request";
  static constexpr auto fields() { return std::tuple{}; }
};

/// Stores the next part of a local snapshot. The response is `snapshot_written`. An empty part at offset 0
/// that is not the last one abandons the unfinished snapshot.
struct write_snapshot {
  static constexpr std::string_view type_name = "write_snapshot";
  raft::snapshot_part part;
  static constexpr auto fields() { return std::tuple{field{"part", &write_snapshot::part}}; }
};

// ---- to the router

/// One `write_snapshot` is done. The storage sends it to the log store, which forwards it unless the error is
/// fatal.
struct snapshot_written {
  static constexpr std::string_view type_name = "snapshot_written";
  raft::staged_snapshot staged;
  std::string error = {};
  /// The snapshot at `staged.last_index` did not fit and was deleted. Its remaining parts get the same
  /// response.
  bool is_out_of_space = false;
  static constexpr auto fields() { return std::tuple{field{"error", &snapshot_written::error}}; }
};

/// The room that is left for the log and its snapshots, in bytes.
struct disk_space {
  static constexpr std::string_view type_name = "disk_space";
  /// The free space, the history, an unpublished local snapshot, compacted segments, and the unused part of
  /// the current segment. It is 0 while a write waits for space, and UINT64_MAX if there is no limit.
  std::uint64_t available = 0;
  std::uint64_t segment_bytes = 0; ///< 0 without a disk
  static constexpr auto fields() {
    return std::tuple{field{"available", &disk_space::available},
                      field{"segment_bytes", &disk_space::segment_bytes}};
  }
};

/// A batch of requests from clients in the same process. Datagrams arrive singly, as `client_request`.
struct client_requests {
  static constexpr std::string_view type_name = "client_requests";
  std::vector<client_request> list;
  static constexpr auto fields() { return std::tuple{field{"list", &client_requests::list}}; }
};

/// Newly committed entries, to be applied in order.
struct committed {
  static constexpr std::string_view type_name = "committed";
  std::vector<raft::entry_ptr> entries;
  bool should_reply = false;   ///< whether this replica replies to the clients; see raft::effects
  bool returns_credit = false; ///< the router must send `commit_credit` once it has applied the entries
  static constexpr auto fields() {
    return std::tuple{field{"entries", &committed::entries}, field{"should_reply", &committed::should_reply}};
  }
};

/// Replaces the state machine's contents with a snapshot.
struct install_snapshot {
  static constexpr std::string_view type_name = "install_snapshot";
  raft::snapshot_ptr snapshot;
  bool is_from_leader = false; ///< otherwise it was on disk at startup
  bool returns_credit = false; ///< as in `committed`
  static constexpr auto fields() { return std::tuple{field{"snapshot", &install_snapshot::snapshot}}; }
};

/// The log position or reject reason of each proposal, in proposal order.
struct proposal_outcomes {
  static constexpr std::string_view type_name = "proposal_outcomes";
  std::vector<raft::proposal_outcome> list;
  static constexpr auto fields() { return std::tuple{field{"list", &proposal_outcomes::list}}; }
};

/// Reads that can now be served from the state machine.
struct reads_ready {
  static constexpr std::string_view type_name = "reads_ready";
  std::vector<raft::read_ready> list;
  static constexpr auto fields() { return std::tuple{field{"list", &reads_ready::list}}; }
};

/// Revokes the leader lease that `reads_ready` granted.
struct lease_expired {
  static constexpr std::string_view type_name = "lease_expired";
  static constexpr auto fields() { return std::tuple{}; }
};

/// Reads that Raft cannot confirm, each with its reason.
struct reads_rejected {
  static constexpr std::string_view type_name = "reads_rejected";
  std::vector<raft::rejected_read> list;
  static constexpr auto fields() { return std::tuple{field{"list", &reads_rejected::list}}; }
};

/// The leader is alive; see `locate_leader`.
struct leader_contact {
  static constexpr std::string_view type_name = "leader_contact";
  replica_id leader;
  bool is_indirect = false; ///< reported by peers; this replica has no contact with a leader
  static constexpr auto fields() {
    return std::tuple{field{"leader", &leader_contact::leader},
                      field{"is_indirect", &leader_contact::is_indirect}};
  }
};

/// Router timer: write or load the next part of a snapshot.
struct snapshot_tick {
  static constexpr std::string_view type_name = "snapshot_tick";
  static constexpr auto fields() { return std::tuple{}; }
};

/// The state of the log store, for monitoring.
struct storage_stats {
  static constexpr std::string_view type_name = "storage_stats";
  log_index stored;       ///< the last durable index
  histogram sync_latency; ///< since startup
  static constexpr auto fields() { return std::tuple{field{"stored", &storage_stats::stored}}; }
};

/// The latency of replication has changed.
struct timeouts_extended {
  static constexpr std::string_view type_name = "timeouts_extended";
  duration extension{0}; ///< to add to the configured timeouts; 0: latency is normal again
  static constexpr auto fields() { return std::tuple{field{"extension", &timeouts_extended::extension}}; }
};

/// Raft accepts requests again, so the router can retry those that were rejected under backpressure.
struct backpressure_released {
  static constexpr std::string_view type_name = "backpressure_released";
  static constexpr auto fields() { return std::tuple{}; }
};

} // namespace troupe::actors
