#pragma once
// The in-process messages of a server's network actors and router, in addition to those in messages.hpp.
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
//   peer network     raft             raft::received, raft::connection_closed
//   router           raft             raft::apply_progress, raft::renew_lease, desired_members
//   peer network     router           cluster::from_peer, cluster::notice_received, cluster::peer_disconnected,
//                                     cluster::rejoin_requested, cluster::bootstrap_requested, peer_stats,
//                                     cluster::from_shard, cluster::shard_unreachable
//   router           peer network     to_peers, members_changed, send_notice, broadcast_status, rejoin_result,
//                                     cluster::bootstrap_response, cluster::to_shard
//
// clang-format on

#include "actors/messages.hpp"
#include "server/cluster/cluster_link.hpp"
#include "server/resp/client_sockets.hpp"
#include "server/resp/requests.hpp"

#include <map>

namespace troupe::actors {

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

/// The timer of the client network actor or the router.
struct tick {
  instant deadline; ///< on the node's clock
  TROUPE_FIELDS("tick", deadline);
};

// ---- to the peer network

/// The member list has changed.
struct members_changed {
  std::vector<cluster::peer_info> members; ///< sorted by id
  TROUPE_FIELDS("members_changed", members);
};

/// The frames of one read from a peer's connection, or a change in that connection's state.
struct link_events {
  std::vector<cluster::link_event> events;
  /// The events are not traced, because the trace records each one when it is passed on.
  TROUPE_FIELDS("link_events");
};

/// Messages to send to the routers or client network actors of peers.
struct to_peers {
  struct envelope {
    replica_id to;
    cluster::message message;
    TROUPE_FIELDS("envelope", to, message);
  };
  std::vector<envelope> messages;
  TROUPE_FIELDS("to_peers", messages);
};

/// A monitoring message for one peer.
struct send_notice {
  replica_id to;
  cluster::notice notice;
  TROUPE_FIELDS("send_notice", to, notice);
};

/// This node's status for all peers. The response is `peer_stats`.
struct broadcast_status {
  cluster::status_report report;
  state_checksum checksum;
  TROUPE_FIELDS("broadcast_status", report, checksum);
};

/// The response to `cluster::rejoin_requested`.
struct rejoin_result {
  replica_id requester;
  cluster::rejoin_response response;
  TROUPE_FIELDS("rejoin_result", requester, response);
};

// ---- to the router

/// The client network actor has processed a batch that had `returns_credit` set; see credit_window.hpp.
struct response_credit {
  TROUPE_FIELDS("response_credit");
};

/// Sent once per second, for the router's next report to its peers.
struct client_stats {
  std::uint64_t clients = 0;
  // In the last second:
  std::uint64_t commands = 0;
  duration latency_p50{0};
  duration latency_p99{0};
  TROUPE_FIELDS("client_stats", clients, commands);
};

struct peer_stats {
  std::map<replica_id, cluster::traffic_stats> traffic;
  TROUPE_FIELDS("peer_stats");
};

} // namespace troupe::actors
