#pragma once
// The typed interfaces of a server's network actors and router.

#include "actors/interfaces.hpp"
#include "server/actors/server_messages.hpp"

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::broadcast_status)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::client_stats)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::drain_clients)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::link_events)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::members_changed)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::password_changed)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::peer_stats)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::rejoin_result)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::response_credit)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::send_notice)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::socket_events)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::status_update)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::tick)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::actors::to_peers)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::bootstrap_requested)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::bootstrap_response)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::from_peer)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::from_shard)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::notice_received)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::peer_disconnected)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::rejoin_requested)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::shard_unreachable)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::cluster::to_shard)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::redis::request_batch)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::redis::response_batch)

namespace troupe::actors {

/// Owns the client connections, and translates between RESP and typed requests.
using client_network_actor =
    actor_interface<socket_events, redis::response_batch, status_update, cluster::from_peer,
                    cluster::peer_disconnected, tick, password_changed, drain_clients, start>;

/// Owns the link to the peers, and passes their messages to the other actors.
using peer_network_actor =
    peer_network_interface<link_events, to_peers, members_changed, send_notice, broadcast_status,
                           rejoin_result, cluster::bootstrap_response, cluster::to_shard>;

/// Orders, forwards and deduplicates requests, and owns the state machine.
using server_router_actor =
    router_interface<redis::request_batch, cluster::from_peer, tick, snapshot_tick, response_credit,
                     client_stats, peer_stats, cluster::notice_received, cluster::peer_disconnected,
                     cluster::rejoin_requested, cluster::bootstrap_requested, cluster::from_shard,
                     cluster::shard_unreachable, start>;

struct server_handles : consensus_handles {
  client_network_actor clients;
  peer_network_actor peers;
  server_router_actor router;
};

} // namespace troupe::actors
