#pragma once
// Types shared by the invariant checkers. raft_checks calls a checker's `on_start` when a replica starts,
// `on_step` after each Raft step, and `on_send` for each outgoing peer message.

#include "actors/disk/memory_storage.hpp"
#include "protocol/raft/core.hpp"
#include "testkit/cluster/simulation/virtual_clock.hpp"

#include <functional>
#include <string>

namespace troupe::testkit {

/// Receives each violation as "invariant: details".
using violation_handler = std::function<void(std::string)>;

/// A read-only view of a replica at one instant.
struct replica_view {
  replica_id id;
  const raft::core& core;
  const actors::memory_storage& storage; ///< the durable state
  const virtual_clock& clock;
  instant now; ///< in true time

  instant local_time() const { return clock.to_local(now); }
};

} // namespace troupe::testkit
