#pragma once
// The in-process messages that only the actors of a `troupe::node` exchange. actors/interfaces.hpp says who
// sends each.

#include "actors/forwarding/forwarder.hpp"
#include "actors/state/node_members.hpp"
#include "protocol/raft/step.hpp"

namespace troupe::actors {

// ---- to network

/// The commands that the application has passed to `submit`.
struct submitted {
  std::vector<submission> list;
  TROUPE_FIELDS("submitted", list);
};

/// A connection to or from a peer has been established.
struct peer_connected {
  replica_id peer;
};

/// What has happened on the connections to the peers, in order.
struct peer_events {
  using event = std::variant<raft::received, raft::connection_closed, raft::link_progress, peer_connected>;
  std::vector<event> list;
  /// The events are not traced, because the trace records what the raft actor gets.
  TROUPE_FIELDS("peer_events");
};

/// Requests for this node's router, and answers for its forwarder.
struct from_node {
  replica_id from;
  std::vector<node_message> messages;
  TROUPE_FIELDS("from_node", from, messages);
};

/// An answer of the router that is about a session, or is a `state_hash`. Its other answers are `send_reply`.
struct to_node {
  replica_id to;
  node_message message;
  TROUPE_FIELDS("to_node", to, message);
};

/// The members, as of the last entry that the router has applied.
struct members_changed {
  node_members table;
  TROUPE_FIELDS("members_changed", table);
};

/// A deadline of the forwarder may have passed.
struct forwarder_tick {
  instant deadline; ///< on the node's clock
  TROUPE_FIELDS("forwarder_tick");
};

// ---- to the router

/// A batch of requests from the forwarder of any node.
struct node_requests {
  std::vector<node_request> list;
  /// A trace shows it as `client_requests`, which has the same fields, so that every tool can read it.
  TROUPE_FIELDS("client_requests", list);
};

/// Tell Raft that the state machine is alive.
struct progress_tick {
  TROUPE_FIELDS("progress_tick");
};

} // namespace troupe::actors
