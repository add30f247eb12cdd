#pragma once
// What the four actors of a replica say to each other. None of it leaves the process; what does is in
// protocol/messages.hpp.
//
// clang-format off
//
//   from         to          what
//   the edge     network     datagram
//   network      the edge    what is sent
//   other servers  router    from_server
//   network      router      client_request
//   router       network     client_answer
//   network      raft        raft::received
//   raft         network     outbound, standing_changed
//   router       network     to_servers, members_changed
//   router       raft        propose, read_requests, locate_leader, state_saved, members_changed
//   raft         router      standing_changed, committed, install_snapshot, outcomes, reads_ready, reads_refused,
//                            lease_over, leader_heard, room_again, timeouts_extended
//   raft         log store   write
//   log store    raft        write_done
//
// clang-format on

#include "protocol/client_messages.hpp"
#include "protocol/cluster/link.hpp"
#include "protocol/messages.hpp"
#include "protocol/raft/step.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::actors {

// ---- to network

/// The first message to every actor: all the others exist now.
struct start {
  static constexpr std::string_view type_name = "start";
  static constexpr auto fields() { return std::tuple{}; }
};

/// A whole message from a socket.
struct datagram {
  static constexpr std::string_view type_name = "datagram";
  std::string bytes;
  /// A trace has what it says in the message that follows from it.
  static constexpr auto fields() { return std::tuple{}; }
};

/// For other replicas.
struct outbound {
  static constexpr std::string_view type_name = "outbound";
  std::vector<raft::outgoing> messages;
  static constexpr auto fields() { return std::tuple{field{"messages", &outbound::messages}}; }
};

/// For a client.
struct client_answer {
  static constexpr std::string_view type_name = "client_answer";
  client_reply reply;
  static constexpr auto fields() { return std::tuple{field{"reply", &client_answer::reply}}; }
};

/// For clients: what is answered together.
struct client_answers {
  static constexpr std::string_view type_name = "client_answers";
  std::vector<client_reply> list;
  static constexpr auto fields() { return std::tuple{field{"list", &client_answers::list}}; }
};

/// Also to the router: another role, term or leader.
struct standing_changed {
  static constexpr std::string_view type_name = "standing_changed";
  raft::standing standing;
  static constexpr auto fields() { return std::tuple{field{"standing", &standing_changed::standing}}; }
};

/// For the routers of other servers.
struct to_servers {
  static constexpr std::string_view type_name = "to_servers";
  struct addressed {
    static constexpr std::string_view type_name = "addressed";
    replica_id to;
    nodes::message message;
    static constexpr auto fields() {
      return std::tuple{field{"to", &addressed::to}, field{"message", &addressed::message}};
    }
  };
  std::vector<addressed> messages;
  static constexpr auto fields() { return std::tuple{field{"messages", &to_servers::messages}}; }
};

/// Also to raft: who should take part.
struct members_changed {
  static constexpr std::string_view type_name = "members_changed";
  std::vector<nodes::contact> all; ///< sorted by id
  static constexpr auto fields() { return std::tuple{field{"all", &members_changed::all}}; }
};

// ---- to raft

struct propose {
  static constexpr std::string_view type_name = "propose";
  std::vector<client_request> requests;
  static constexpr auto fields() { return std::tuple{field{"requests", &propose::requests}}; }
};

/// A key expires: the leader has to write the time into the log.
struct pass_time {
  static constexpr std::string_view type_name = "pass_time";
  static constexpr auto fields() { return std::tuple{}; }
};

/// Sets the clock that timestamps new entries.
struct set_log_clock {
  static constexpr std::string_view type_name = "set_log_clock";
  std::int64_t origin_us = 0; ///< log time minus this node's monotonic time
  static constexpr auto fields() { return std::tuple{field{"origin_us", &set_log_clock::origin_us}}; }
};

/// When may the state be read? The answers carry the ids.
struct read_requests {
  static constexpr std::string_view type_name = "read_requests";
  std::vector<std::uint64_t> ids;
  static constexpr auto fields() { return std::tuple{field{"ids", &read_requests::ids}}; }
};

/// The state machine as of an applied index; see raft::compact.
struct state_saved {
  static constexpr std::string_view type_name = "state_saved";
  log_index last_index;
  std::string data;
  std::uint64_t keep_entries = 0;
  static constexpr auto fields() {
    return std::tuple{field{"last_index", &state_saved::last_index}, field{"data", &state_saved::data},
                      field{"keep_entries", &state_saved::keep_entries}};
  }
};

/// Asks for `leader_heard` as soon as this replica's leader has been heard from after the given moment.
struct locate_leader {
  static constexpr std::string_view type_name = "locate_leader";
  instant newer_than;
  static constexpr auto fields() { return std::tuple{field{"newer_than", &locate_leader::newer_than}}; }
};

/// Hands leadership over, if this replica leads. `nobody` stands for the best prepared follower.
struct hand_over {
  static constexpr std::string_view type_name = "hand_over";
  replica_id to;
  static constexpr auto fields() { return std::tuple{field{"to", &hand_over::to}}; }
};

/// Changes the members, if this replica leads.
struct reconfigure {
  static constexpr std::string_view type_name = "reconfigure";
  raft::configuration configuration;
  static constexpr auto fields() { return std::tuple{field{"configuration", &reconfigure::configuration}}; }
};

/// All writes up to this one are stored, and with them the log up to (index, term).
struct write_done {
  static constexpr std::string_view type_name = "write_done";
  std::uint64_t number = 0;
  log_index index;
  term_number term;
  static constexpr auto fields() {
    return std::tuple{field{"number", &write_done::number}, field{"index", &write_done::index},
                      field{"term", &write_done::term}};
  }
};

/// Raft sends this to itself the way that requests take: through the network and the router, unless those are
/// in another thread. When it arrives, so have all requests that were on their way when raft began to collect
/// proposals.
struct flush {
  static constexpr std::string_view type_name = "flush";
  static constexpr auto fields() { return std::tuple{}; }
};
/// Raft to itself: an alarm goes off.
struct wake {
  static constexpr std::string_view type_name = "wake";
  instant alarm; ///< on the replica's clock
  static constexpr auto fields() { return std::tuple{field{"alarm", &wake::alarm}}; }
};

// ---- to the log store

struct write {
  static constexpr std::string_view type_name = "write";
  std::uint64_t number = 0; ///< counts up by one
  raft::storage_write what;
  static constexpr auto fields() {
    return std::tuple{field{"number", &write::number}, field{"what", &write::what}};
  }
};

/// The log store to itself: a sync that was under way is over.
struct sync_done {
  static constexpr std::string_view type_name = "sync_done";
  std::string error; ///< empty: all is durable
  static constexpr auto fields() { return std::tuple{field{"error", &sync_done::error}}; }
};

// ---- to the router

/// Requests that came together from clients of this process. Others come one by one, as client_request.
struct client_requests {
  static constexpr std::string_view type_name = "client_requests";
  std::vector<client_request> list;
  static constexpr auto fields() { return std::tuple{field{"list", &client_requests::list}}; }
};

/// Another server's router has said something.
struct from_server {
  static constexpr std::string_view type_name = "from_server";
  replica_id from;
  nodes::message message;
  static constexpr auto fields() {
    return std::tuple{field{"from", &from_server::from}, field{"message", &from_server::message}};
  }
};

/// The next entries of the log, to be applied in order.
struct committed {
  static constexpr std::string_view type_name = "committed";
  std::vector<raft::entry_ptr> entries;
  bool answer = false; ///< as in raft::effects
  static constexpr auto fields() {
    return std::tuple{field{"entries", &committed::entries}, field{"answer", &committed::answer}};
  }
};

/// A state that replaces everything applied so far.
struct install_snapshot {
  static constexpr std::string_view type_name = "install_snapshot";
  raft::snapshot_ptr snapshot;
  std::shared_ptr<raft::snapshot_reader> read = nullptr; ///< as in raft::effects
  static constexpr auto fields() { return std::tuple{field{"snapshot", &install_snapshot::snapshot}}; }
};

struct outcomes {
  static constexpr std::string_view type_name = "outcomes";
  std::vector<raft::proposal_outcome> list;
  static constexpr auto fields() { return std::tuple{field{"list", &outcomes::list}}; }
};

struct reads_ready {
  static constexpr std::string_view type_name = "reads_ready";
  std::vector<raft::read_ready> list;
  static constexpr auto fields() { return std::tuple{field{"list", &reads_ready::list}}; }
};

/// The lease that `reads_ready` announced is over.
struct lease_over {
  static constexpr std::string_view type_name = "lease_over";
  static constexpr auto fields() { return std::tuple{}; }
};

struct reads_refused {
  static constexpr std::string_view type_name = "reads_refused";
  std::vector<raft::refused_read> list;
  static constexpr auto fields() { return std::tuple{field{"list", &reads_refused::list}}; }
};

/// The leader has been heard from; see `locate_leader`.
struct leader_heard {
  static constexpr std::string_view type_name = "leader_heard";
  replica_id leader;
  bool by_others = false; ///< who say so; this replica hears from no leader
  static constexpr auto fields() {
    return std::tuple{field{"leader", &leader_heard::leader}, field{"by_others", &leader_heard::by_others}};
  }
};

/// The router to itself: there is more of the state to be saved.
struct save_more {
  static constexpr std::string_view type_name = "save_more";
  static constexpr auto fields() { return std::tuple{}; }
};

/// The router to itself: a key may expire now, or a clock poll is due.
struct look_at_time {
  static constexpr std::string_view type_name = "look_at_time";
  static constexpr auto fields() { return std::tuple{}; }
};

/// The router to itself: something has waited for a while.
struct look_at_waiting {
  static constexpr std::string_view type_name = "look_at_waiting";
  static constexpr auto fields() { return std::tuple{}; }
};

/// The router to itself: writes that the leader has refused may be handed in again.
struct hand_in_again {
  static constexpr std::string_view type_name = "hand_in_again";
  std::uint64_t round = 0; ///< that was turned down
  static constexpr auto fields() { return std::tuple{field{"round", &hand_in_again::round}}; }
};

/// The latency of replication has changed.
struct timeouts_extended {
  static constexpr std::string_view type_name = "timeouts_extended";
  duration extension{0}; ///< to add to the configured timeouts; 0: latency is normal again
  static constexpr auto fields() { return std::tuple{field{"extension", &timeouts_extended::extension}}; }
};

/// Refused requests may be tried again.
struct room_again {
  static constexpr std::string_view type_name = "room_again";
  static constexpr auto fields() { return std::tuple{}; }
};

} // namespace troupe::actors
