#pragma once

#include "actors/messages.hpp"
#include "server/cluster/cluster_link.hpp"

#include <optional>
#include <vector>

namespace troupe::replication {

/// A message for the router or the client network actor of another node.
struct envelope {
  replica_id to;
  cluster::message message;
  TROUPE_FIELDS("envelope", to, message);
};

/// The response to `cluster::rejoin_requested`.
struct rejoin_result {
  replica_id requester;
  cluster::rejoin_response response;
  TROUPE_FIELDS("rejoin_result", requester, response);
};

/// What one step asks of the raft and peer network actors. They must get it in this order.
struct effects {
  // ---- for the peer network actor
  /// All nodes that need a connection, sorted by id. Set if they have changed.
  std::optional<std::vector<cluster::peer_info>> contacts;
  std::vector<envelope> to_peers;
  std::optional<cluster::bootstrap_response> bootstrap_response;
  std::optional<rejoin_result> rejoin_response;

  // ---- for the raft actor
  unsigned commit_credits = 0; ///< each is one `commit_credit`
  std::optional<raft::apply_progress> progress;
  std::optional<raft::transfer_leadership> transfer;
  /// A new origin of log time. It is sent before the proposals, because Raft timestamps them with it.
  std::optional<actors::set_log_clock> log_clock;
  actors::read_requests reads;
  std::optional<raft::renew_lease> lease_renewal;
  raft::propose proposals;
  bool needs_timestamp = false; ///< a key has expired, and no write may come to advance log time
  std::optional<actors::desired_members> desired_members;
};

} // namespace troupe::replication
