#pragma once
// What the actors of a `troupe::node` accept besides the messages of actors/interfaces.hpp. The owner is the
// `node_runtime`.

#include "actors/interfaces.hpp"
#include "actors/node/messages.hpp"
#include "actors/runtime/instrumented.hpp"

TROUPE_MESSAGE_TYPES(troupe_node_actors, 3770, actors::submitted, actors::peer_events, actors::from_node,
                     actors::to_node, actors::forwarder_tick, actors::members_changed,
                     actors::snapshot_outcome, actors::health_tick)

namespace troupe::actors {

// ---- the network actor

using request_forwarder = actor_interface<
    // From the owner. Each write is sent to the leader's router, and each read to this node's. Answered by
    // `node_port::on_reply`.
    submitted,
    // From the transport. Passed on to the raft actor, except for `peer_connected`.
    peer_events,
    // From the transport. The requests among them are passed on as `node_requests` or `open_session`.
    from_node,
    // From the router. No answer.
    to_node,
    // From the network actor's own timer.
    forwarder_tick>;

using state_listener = actor_interface<
    // From the router. No answer.
    members_changed,
    // From the router. No answer.
    snapshot_outcome,
    // From the network actor's own timer. Leads to a `progress_request` and a `progress_tick`.
    health_tick>;

/// Connects the node to its peers and its application.
using node_network_actor = composed<peer_network_interface, reply_sender, request_forwarder, state_listener,
                                    raft_observer, startable>;

// ---- the router's policy

struct node_policy_message final : policy_message {
  using variant = std::variant<
      // From the network actor. Each is answered by `send_reply` or by `to_node`.
      node_requests,
      // From the network actor. Answered by `to_node`, unless this replica cannot commit it.
      open_session,
      // From the owner of a leader. No answer; success shows as `members_changed`.
      admit_member,
      // From the network actor. Each is answered by `send_reply`, in order.
      local_reads,
      // From the router's own timer.
      read_tick,
      // From the router's own timer.
      backup_tick,
      // From the network actor. Leads to a step of the `router_gauge`, and to a `raft::apply_progress`.
      progress_tick>;

  explicit node_policy_message(variant message) : content(std::move(message)) {}
  trace::member_printer pack(trace::packer& out) const override;

  variant content;
};

/// Addresses a message to the `node_policy` of a router.
inline for_policy to_policy(node_policy_message::variant message) {
  return {std::make_shared<node_policy_message>(std::move(message))};
}

// ---- handles

/// The progress of the router, for the network actor. A message could not tell that, because the router does
/// not know in advance which call of the state machine will be slow.
struct alignas(64) router_gauge {
  std::atomic<std::uint64_t> applied = 0;
  std::atomic<std::uint64_t> snapshot = 0; ///< the index of the last one
  std::atomic<std::uint64_t> steps = 0;    ///< counts its messages, entries and reads
};

struct node_handles : router_handles {
  node_network_actor network;
  mutable router_gauge gauge;
};

} // namespace troupe::actors
