#pragma once
// The in-process messages of a server's network actors and router, in addition to those in messages.hpp.
// actors/interfaces.hpp lists what the server sends to the raft and log store actors.
//
// clang-format off
//
//   from             to               messages
//   client sockets   client network   socket_events
//   client network   router           resp::request_batch, response_credit, client_stats
//   router           client network   resp::response_batch, status_update
//   client network   peer network     to_peers
//   peer network     client network   cluster::from_peer, cluster::peer_disconnected
//   peer link        peer network     link_events
//   peer network     router           cluster::from_peer, cluster::notice_received, cluster::peer_disconnected,
//                                     cluster::rejoin_requested, cluster::bootstrap_requested, peer_stats,
//                                     cluster::from_shard, cluster::shard_unreachable, raft::link_progress
//   router           peer network     to_peers, contacts_changed, send_notice, broadcast_status, rejoin_result,
//                                     cluster::bootstrap_response, cluster::to_shard
//
// clang-format on

#include "server/resp/client_sockets.hpp"
#include "server/router/step.hpp"

namespace troupe::actors {

// The router defines the messages that it reads or fills in itself.
using replication::rejoin_result;
using troupe::router::broadcast_status;
using troupe::router::client_stats;
using troupe::router::peer_stats;
using troupe::router::response_credit;
using troupe::router::send_notice;
using troupe::router::tick;

// ---- to the client network

/// What happened on the client sockets in one iteration of their event loop.
struct socket_events {
  std::vector<resp::socket_event> events;
  TROUPE_FIELDS("socket_events", events);
};

/// Sent once per second.
struct status_update {
  std::shared_ptr<const resp::node_status> status;
  TROUPE_FIELDS("status_update");
};

/// Stops reading commands, and calls `server_hooks::on_drained` when the pending ones have been answered.
struct drain_clients {
  TROUPE_FIELDS("drain_clients");
};

/// The contents of `--password-file` have changed.
struct password_changed {
  std::string password; ///< not traced
  TROUPE_FIELDS("password_changed");
};

// ---- to the peer network

/// The member list has changed.
struct contacts_changed {
  std::vector<cluster::peer_info> members; ///< sorted by id
  TROUPE_FIELDS("contacts_changed", members);
};

/// The frames of one read from a peer's connection, or a change in that connection's state.
struct link_events {
  std::vector<cluster::link_event> events;
  /// The events are not traced, because the trace records each one when it is passed on.
  TROUPE_FIELDS("link_events");
};

/// Messages to send to the routers or client network actors of peers.
struct to_peers {
  std::vector<replication::envelope> messages;
  TROUPE_FIELDS("to_peers", messages);
};

} // namespace troupe::actors
