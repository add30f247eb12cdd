#pragma once
// The in-process messages of a server's network actors and router, in addition to those in messages.hpp.
//
// clang-format off
//
//   from             to               messages
//   client sockets   client network   socket_events
//   client network   router           redis::request_batch, response_credit, client_stats
//   router           client network   redis::response_batch, status_update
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
  static constexpr std::string_view type_name = "socket_events";
  std::vector<redis::socket_event> events;
  static constexpr auto fields() { return std::tuple{field{"events", &socket_events::events}}; }
};

/// Sent once per second.
struct status_update {
  static constexpr std::string_view type_name = "status_update";
  std::shared_ptr<const redis::node_status> status;
  static constexpr auto fields() { return std::tuple{}; }
};

/// Stops reading commands, and calls `server_hooks::on_drained` when the pending ones have been answered.
struct drain_clients {
  static constexpr std::string_view type_name = "drain_clients";
  static constexpr auto fields() { return std::tuple{}; }
};

/// The contents of `--password-file` have changed.
struct password_changed {
  static constexpr std::string_view type_name = "password_changed";
  std::string password; ///< not traced
  static constexpr auto fields() { return std::tuple{}; }
};

/// The timer of the client network actor or the router.
struct tick {
  static constexpr std::string_view type_name = "tick";
  instant deadline; ///< on the node's clock
  static constexpr auto fields() { return std::tuple{field{"deadline", &tick::deadline}}; }
};

// ---- to the peer network

/// The member list has changed.
struct members_changed {
  static constexpr std::string_view type_name = "members_changed";
  std::vector<cluster::peer_info> members; ///< sorted by id
  static constexpr auto fields() { return std::tuple{field{"members", &members_changed::members}}; }
};

/// The frames of one read from a peer's connection, or a change in that connection's state.
struct link_events {
  static constexpr std::string_view type_name = "link_events";
  std::vector<cluster::link_event> events;
  /// The events are not traced, because the trace records each one when it is passed on.
  static constexpr auto fields() { return std::tuple{}; }
};

/// Messages to send to the routers or client network actors of peers.
struct to_peers {
  static constexpr std::string_view type_name = "to_peers";
  struct envelope {
    static constexpr std::string_view type_name = "envelope";
    replica_id to;
    cluster::message message;
    static constexpr auto fields() {
      return std::tuple{field{"to", &envelope::to}, field{"message", &envelope::message}};
    }
  };
  std::vector<envelope> messages;
  static constexpr auto fields() { return std::tuple{field{"messages", &to_peers::messages}}; }
};

/// A monitoring message for one peer.
struct send_notice {
  static constexpr std::string_view type_name = "send_notice";
  replica_id to;
  cluster::notice notice;
  static constexpr auto fields() {
    return std::tuple{field{"to", &send_notice::to}, field{"notice", &send_notice::notice}};
  }
};

/// This node's status for all peers. The response is `peer_stats`.
struct broadcast_status {
  static constexpr std::string_view type_name = "broadcast_status";
  cluster::status_report report;
  state_checksum checksum;
  static constexpr auto fields() {
    return std::tuple{field{"report", &broadcast_status::report},
                      field{"checksum", &broadcast_status::checksum}};
  }
};

/// The response to `cluster::rejoin_requested`.
struct rejoin_result {
  static constexpr std::string_view type_name = "rejoin_result";
  replica_id requester;
  cluster::rejoin_response response;
  static constexpr auto fields() {
    return std::tuple{field{"requester", &rejoin_result::requester},
                      field{"response", &rejoin_result::response}};
  }
};

// ---- to the router

/// The client network actor has processed a batch that had `returns_credit` set; see credit_window.hpp.
struct response_credit {
  static constexpr std::string_view type_name = "response_credit";
  static constexpr auto fields() { return std::tuple{}; }
};

/// Sent once per second, for the router's next report to its peers.
struct client_stats {
  static constexpr std::string_view type_name = "client_stats";
  std::uint64_t clients = 0;
  // In the last second:
  std::uint64_t commands = 0;
  duration latency_p50{0};
  duration latency_p99{0};
  static constexpr auto fields() {
    return std::tuple{field{"clients", &client_stats::clients}, field{"commands", &client_stats::commands}};
  }
};

struct peer_stats {
  static constexpr std::string_view type_name = "peer_stats";
  std::map<replica_id, cluster::traffic_stats> traffic;
  static constexpr auto fields() { return std::tuple{}; }
};

} // namespace troupe::actors
