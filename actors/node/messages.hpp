#pragma once
// The in-process messages that only the actors of a `troupe::node` exchange. interfaces.hpp says who sends
// each.

#include "actors/node/applier/node_members.hpp"
#include "actors/node/router/forwarder.hpp"
#include "actors/node/router/read_tracker.hpp"
#include "protocol/raft/step.hpp"

namespace troupe::actors {

// ---- to network

/// The commands that the application has passed to `submit`.
struct submitted {
  std::vector<submission> list;
  TROUPE_FIELDS("submitted", list);
};

/// A connection to a peer has been established. Its predecessor may have lost messages.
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

/// An answer of the router about a session, a skipped write or an administration. Others are `send_reply`.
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

/// A snapshot has failed, or one has succeeded after that.
struct snapshot_outcome {
  std::string problem; ///< empty for a success
  bool is_out_of_space = false;
  TROUPE_FIELDS("snapshot_outcome", problem);
};

/// A deadline of a request may have passed.
struct forwarder_tick {
  instant deadline; ///< on the node's clock
  TROUPE_FIELDS("forwarder_tick");
};

/// Look at this node's health and clock.
struct health_tick {
  TROUPE_FIELDS("health_tick");
};

// ---- to the router's policy

/// A batch of writes from the forwarder of any node.
struct node_requests {
  std::vector<node_request> list;
  /// A trace shows it as `client_requests`, which has the same fields, so that every tool can read it.
  TROUPE_FIELDS("client_requests", list);
};

/// Reads of this node that have their read index. That is 0 for those that may be stale.
struct local_reads {
  std::vector<indexed_read> list;
  /// A trace shows it as `client_requests` too.
  TROUPE_FIELDS("client_requests", list);
};

/// Execute the next reads.
struct read_tick {
  TROUPE_FIELDS("read_tick");
};

/// Serialize the next part of the backup.
struct backup_tick {
  TROUPE_FIELDS("backup_tick");
};

/// Show that the state machine is alive.
struct progress_tick {
  TROUPE_FIELDS("progress_tick");
};

} // namespace troupe::actors
