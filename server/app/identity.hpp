#pragma once
#include "actors/disk/recover.hpp"
#include "server/app/arguments.hpp"

namespace troupe::network {
class tcp_transport;
}

namespace troupe::app {

/// Returns 16 random hex digits.
std::string new_cluster_name();

/// The identity of the first node of a new cluster.
disk::log_identity bootstrap_identity();

/// Reads this node's identity from the data directory, or obtains one by bootstrapping or joining a cluster.
/// Does not write to the directory. Throws usage_error.
disk::log_identity resolve_identity(const server_arguments& args, network::tcp_transport& transport);

} // namespace troupe::app
