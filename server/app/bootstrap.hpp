#pragma once
// `--initial-cluster`: connects server/cluster/bootstrap.hpp to sockets and the data directory.

#include "server/app/arguments.hpp"

namespace troupe::app {

class process_services;

/// Parses `NAME=HOST:PEERPORT` entries. Ignores empty ones and surrounding spaces.
/// @throws usage_error
std::vector<cluster::listed_member> parse_initial_cluster(const std::vector<std::string>& entries);

/// Whether the node has to get an id from `--initial-cluster` before it may start.
/// @throws usage_error if it began to, and the option is now missing; disk_error
bool must_bootstrap(const server_arguments& arguments);

/// Waits until the node has founded or joined a cluster, and creates its log. Meanwhile commands that need
/// data get `-CLUSTERDOWN`. Returns false if SIGTERM or SIGINT came first.
/// @param arguments  ports that were 0 are set to those that the system chose
/// @throws usage_error, disk_error
bool bootstrap(server_arguments& arguments, process_services& services);

} // namespace troupe::app
