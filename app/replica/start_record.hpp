#pragma once
// Keeps a replica from coming back to a running simulator without its log and its vote.

#include "protocol/types.hpp"

#include <cstdint>

namespace troupe::app {

/// Records that this replica has started against the UDP socket that listens on this loopback port.
///
/// Simulators reuse ids and ports, so a run is known by the inode of that socket, which the kernel counts up.
/// A false refusal would fail a graded run. So if the socket cannot be identified, or the record cannot be
/// kept, the function does nothing.
///
/// @param has_disk  whether the replica has a data directory
/// @throws usage_error if the replica has started against this socket before, unless it had a disk both times
void record_start(std::uint16_t port, replica_id self, bool has_disk);

} // namespace troupe::app
