#pragma once
// Connects `disk::lifecycle` to the data directory, the clock and the sockets.

#include "actors/clock_lag.hpp"
#include "server/app/options/arguments.hpp"
#include "server/disk/lifecycle.hpp"

namespace troupe::peer {
class tcp_transport;
}

namespace troupe::app {

class process_services;
class shutdown_latch;

/// Runs the lifecycle until the node may serve. While it waits for an id, commands that need data get
/// `-CLUSTERDOWN`. Returns nullopt if SIGTERM or SIGINT came first.
/// @param arguments  ports that were 0 are set to those that the system chose, if the node had to wait
/// @throws usage_error, disk_error
std::optional<disk::serving_node> open_data_directory(server_arguments& arguments, process_services& services,
                                                      shutdown_latch& shutdown);

/// Renames the data directory of a removed member to `DIR.removed`, which replaces an earlier one. The rename
/// is atomic, so after a crash the node has either all of its old files or none.
/// @throws usage_error, disk_error
void set_aside_removed_directory(const std::string& directory, const actors::host& host);

/// Gives the transport the addresses in `--initial-cluster`, and keeps those that it abandons in the
/// directory.
/// @param run  runs each write
void use_listed_addresses(peer::tcp_transport& transport, const server_arguments& arguments,
                          const actors::host& host, const actors::disk_job_runner& run);

/// A node without a disk is a new lone node at every start.
disk::serving_node in_memory_node();

/// Returns after a signal. A supervisor would restart a node that exits, which would then join again at once.
void wait_after_removal(process_services& services, shutdown_latch& shutdown);

} // namespace troupe::app
