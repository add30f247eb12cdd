#pragma once
// Types shared by the invariant checkers. virtual_cluster calls a checker's `on_start` when a replica starts,
// `on_step` after each Raft step, and `on_send` for each outgoing peer message.

#include "actors/log_store/memory_storage.hpp"
#include "protocol/raft/core.hpp"
#include "testkit/cluster/virtual_clock.hpp"

#include <functional>
#include <string>

namespace troupe {

/// Receives each violation as "invariant: details".
using report_violation = std::function<void(std::string)>;

/// A read-only view of a replica at one instant.
struct replica_view {
  replica_id id;
  const raft::core& core;
  const actors::memory_storage& storage; ///< the durable state
  const virtual_clock& clock;
  instant now; ///< in true time

  instant shown() const { return clock.shown_at(now); }
};

} // namespace troupe
