#pragma once

#include "protocol/raft/options.hpp"
#include "server/router/server_timeouts.hpp"

namespace troupe::router {

/// Raft options for a server node. The leader replicates eagerly to every follower, because all nodes serve
/// clients.
raft::options server_raft_options(const server_timeouts& timeouts = {});

} // namespace troupe::router
