#pragma once

#include "protocol/raft/options.hpp"

namespace troupe::cluster {

inline constexpr std::chrono::milliseconds default_election_timeout{900};
inline constexpr std::chrono::milliseconds default_heartbeat_interval{250};

/// Returns the Raft options for nodes that are connected by TCP. The leader replicates eagerly to every
/// follower, a closed connection starts an election, timeouts adapt to the latency, and a quorum confirms
/// each read. The router must send `raft::apply_progress` once per second.
/// @param election  the shortest time without a message from the leader before a follower campaigns
/// @param heartbeat  the longest time between two messages from the leader to a follower
raft::options tcp_raft_options(std::chrono::milliseconds election = default_election_timeout,
                               std::chrono::milliseconds heartbeat = default_heartbeat_interval);

} // namespace troupe::cluster
