#pragma once
// What a node does when it has evidence that it lost data, and how its peers readmit it. See the decision
// record on damaged nodes.

#include "actors/runtime/host.hpp"
#include "server/app/arguments.hpp"
#include "server/cluster/rejoin.hpp"
#include "server/disk/rejoin.hpp"

namespace troupe::app {

class process_services;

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
bool rejoin(server_arguments& arguments, process_services& services);

/// Updates the durable peer list of a running node if it differs from `members`. Logs a failure.
/// @param directory  empty: the node has no disk
void save_peers(const std::string& directory, const disk::log_identity& identity,
                std::vector<cluster::peer_info> members, const actors::host& host);

/// Durably bars a running node from Raft, or stops the process if that fails.
void mark_rolled_back(const std::string& directory, const disk::rejoin_marker& marker,
                      const actors::host& host);

} // namespace troupe::app
