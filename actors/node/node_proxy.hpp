#pragma once

#include "actors/node/caf_handle.hpp"
#include "actors/node/node_calls.hpp"

namespace troupe::actors {

/// Spawns the actor behind a `node_admin_handle`.
node_admin_handle spawn_node_proxy(caf::actor_system& system, std::shared_ptr<node_calls> target);

} // namespace troupe::actors
