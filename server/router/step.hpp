#pragma once
// The inputs and the effects of one step of the router.

#include "server/replication/effects.hpp"
#include "server/resp/requests.hpp"

#include <map>
#include <variant>

namespace troupe::router {

// ---- inputs, besides those that actors/messages.hpp and server/cluster/cluster_link.hpp define

/// `effects::next_deadline` has passed. The client network actor uses the same message for its timer.
struct tick {
  instant deadline; ///< on the node's clock
  TROUPE_FIELDS("tick", deadline);
};

/// `effects::next_step_at` has come: the router does the next piece of its long work.
struct next_step {
  instant deadline; ///< on the node's clock
  TROUPE_FIELDS("next_step", deadline);
};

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

  bool is_draining = false; ///< the parameter `draining`
  bool is_shutting_down = false;
  TROUPE_FIELDS("client_stats", clients, commands);
};

struct peer_stats {
  std::map<replica_id, cluster::traffic_stats> traffic;
  TROUPE_FIELDS("peer_stats");
};

/// All inputs of a step. The most frequent ones come first, because the actor tries its handlers in this
/// order.
using input =
    std::variant<resp::request_batch, actors::committed, actors::proposal_outcomes, cluster::from_peer,
                 actors::reads_ready, next_step, tick, response_credit, actors::reads_rejected,
                 actors::lease_expired, actors::role_changed, actors::install_snapshot,
                 actors::timeouts_extended, actors::storage_stats, actors::snapshot_written,
                 actors::disk_space, cluster::notice_received, cluster::peer_disconnected,
                 cluster::rejoin_requested, cluster::bootstrap_requested, cluster::from_shard,
                 cluster::shard_unreachable, raft::link_progress, client_stats, peer_stats, actors::start>;

// ---- effects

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

/// What one step asks of the other actors: first the effects of the replication half, then these, in order.
struct effects : replication::effects {
  /// The node must stop at once, and nothing else may be sent.
  std::optional<std::string> fatal_error;

  // ---- for the peer network actor
  std::vector<send_notice> notices;
  std::optional<broadcast_status> status_broadcast;
  std::vector<cluster::to_shard> to_shards;

  // ---- for the log store and the raft actor
  std::vector<actors::write_snapshot> snapshot_parts;
  std::optional<actors::disk_space_request> disk_space_request;
  std::optional<actors::snapshot_taken> snapshot;
  bool needs_storage_stats = false; ///< the response is `storage_stats`

  // ---- for the client network actor
  std::shared_ptr<const resp::node_status> status; ///< set once per second
  std::optional<resp::response_batch> responses;

  // ---- timers
  /// When the next `tick` is due. It may come a millisecond late.
  instant next_deadline = never;
  /// When the next `next_step` is due. The other actors and the sockets must get their turn before it.
  instant next_step_at = never;
};

} // namespace troupe::router
