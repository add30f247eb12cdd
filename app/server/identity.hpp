#pragma once
#include "actors/log_store/disk/recover.hpp"
#include "app/server/arguments.hpp"

namespace troupe::app {

/// Nobody else's.
std::string new_cluster_name();

/// The first server of a new cluster.
disk::owner found_cluster();

/// Who this server is: as its directory says, or the first of a new cluster, or whom a cluster has just taken
/// in. The directory is not written to.
disk::owner find_identity(const server_arguments& a, std::uint16_t peer_port);

} // namespace troupe::app
