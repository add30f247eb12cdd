#pragma once
// What a node does when it has evidence that it lost data, and how its peers readmit it. See the decision
// record on damaged nodes.

#include "actors/log_store/disk/rejoin.hpp"
#include "actors/server.hpp"
#include "app/server/arguments.hpp"
#include "protocol/cluster/rejoin.hpp"

#include <set>

namespace troupe::app {

/// Durably bars the node from Raft after its log was found damaged at startup.
/// @throws usage_error, changing nothing, if the node has no cluster to rejoin; disk_error
void mark_damaged(const std::string& directory, const std::string& evidence);

/// Whether the node has to rejoin before it may start.
/// @throws disk::log_damaged if the identity file is missing from a used directory; disk_error
bool must_rejoin(const std::string& directory);

/// Waits until the cluster assigns a new id, then replaces the old files by an empty log. Meanwhile commands
/// that need data get `-CLUSTERDOWN`. Returns false if SIGTERM or SIGINT came first.
/// @param arguments  ports that were 0 are set to those that the system chose
/// @throws usage_error if the node was removed from the cluster; disk_error
bool rejoin(server_arguments& arguments, const actors::host& host);

/// Rejoin support in a running node. Use only on the client thread, except for `mark_rolled_back`.
class rejoin_service {
 public:
  /// @param directory  empty: the node has no disk
  rejoin_service(std::string directory, disk::log_identity identity, actors::host host);

  /// Updates the durable peer list if the members have changed; cheap otherwise. Logs a failure.
  void save_peers(const cluster::cluster_state& cluster);

  /// Proposes to replace `requester`, and reports what is committed so far.
  /// @param proposal_id  an id of this node's session that belongs to no client
  cluster::rejoin_response handle_request(actors::server& server, const cluster::peer_info& requester,
                                          request_id proposal_id);

  /// Durably bars this node from Raft, or stops the process if that fails.
  /// @param member  the id under which the cluster knows this node
  void mark_rolled_back(replica_id member, const std::string& evidence) const;

 private:
  std::string directory_;
  disk::log_identity identity_;
  actors::host host_;
  std::uint64_t saved_revision_ = 0;
  std::set<replica_id> logged_requesters_;
};

} // namespace troupe::app
