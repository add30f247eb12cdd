#pragma once
// What the judges of a virtual cluster have in common.

#include "actors/log_store/memory_storage.hpp"
#include "protocol/raft/core.hpp"
#include "testkit/cluster/virtual_clock.hpp"

#include <functional>
#include <string>

namespace troupe {

/// Told of each broken rule: the rule, a colon, and the states that break it.
using report_violation = std::function<void(std::string)>;

/// A replica at one moment, as its judges see it.
struct replica_view {
  replica_id id;
  const raft::core& core;
  const actors::memory_storage& storage; ///< what it would find after a crash
  const virtual_clock& clock;
  instant now; ///< in true time

  instant shown() const { return clock.shown_at(now); }
};

} // namespace troupe
