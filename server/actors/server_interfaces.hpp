#pragma once
// The typed interfaces of a server's network actors and router.

#include "actors/interfaces.hpp"
#include "server/actors/server_messages.hpp"

namespace troupe::actors {

/// Owns the client connections, and translates between RESP and typed requests.
using client_network_actor =
    actor_interface<socket_events, resp::response_batch, status_update, cluster::from_peer,
                    cluster::peer_disconnected, tick, password_changed, drain_clients, start>;

/// Owns the link to the peers, and passes their messages to the other actors.
using peer_network_actor =
    peer_network_interface<link_events, to_peers, members_changed, send_notice, broadcast_status,
                           rejoin_result, cluster::bootstrap_response, cluster::to_shard>;

/// Orders, forwards and deduplicates requests, and owns the state machine.
using server_router_actor =
    router_interface<resp::request_batch, cluster::from_peer, tick, troupe::router::next_step,
                     response_credit, client_stats, peer_stats, cluster::notice_received,
                     cluster::peer_disconnected, cluster::rejoin_requested, cluster::bootstrap_requested,
                     cluster::from_shard, cluster::shard_unreachable, start>;

struct server_handles : consensus_handles {
  client_network_actor clients;
  peer_network_actor peers;
  server_router_actor router;
};

} // namespace troupe::actors
