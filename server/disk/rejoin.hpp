#pragma once
// The durable state of a node that has lost data and rejoins its cluster under a new id.

#include "actors/disk/rejoin_marker.hpp"
#include "protocol/added_field.hpp"
#include "server/cluster/cluster_link.hpp"

namespace troupe::disk {

/// What a node needs to find its cluster when the log or the identity file is unreadable.
struct peer_list {
  log_identity identity;
  std::vector<cluster::peer_info> peers;            ///< all other members
  encoding::added<1, cluster::peer_info> self = {}; ///< the name and address with which the node ran last
  TROUPE_FIELDS("peers", identity, peers, self);
};

/// Returns nothing if the list is missing or corrupt: a node with an intact log rewrites it.
std::optional<peer_list> read_peer_list(file_system& files);

/// Whether the cluster has other members. Without a peer list, a node that once joined still knows that.
bool has_peers(file_system& files, const log_identity& identity);

/// Reads the identity file, or its copy in the peer list if the file is missing or corrupt.
/// @throws disk_error if neither is readable
log_identity salvage_identity(file_system& files);

/// Updates the peer list of a running node, unless it is unchanged or `members` predates the node's own join.
/// @throws disk_error
void save_peer_list(file_system& files, const log_identity& identity,
                    std::vector<cluster::peer_info> members);

/// Durably bars the node from Raft after its log was found damaged at startup. Returns false, and changes
/// nothing, if the node has no cluster to rejoin.
/// @throws disk_error
bool mark_damaged(file_system& files, const std::string& evidence);

/// Whether the node has to rejoin before it may start.
/// @throws log_damaged if the identity file is missing from a used directory; disk_error
bool must_rejoin(file_system& files);

/// The subdirectory that keeps the files of a replaced member.
std::string set_aside_directory(replica_id old_id);

/// Sets the old files aside, creates an empty log for `marker.new_id` and removes the marker. After a crash
/// at any step, call it again with the stored marker.
/// @throws disk_error
void complete_rejoin(file_system& files, rejoin_marker marker, log_options options = {});

} // namespace troupe::disk
