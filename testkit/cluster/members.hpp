#pragma once
// Who takes part in a cluster, as those who look after it think of it: one replica after the other.

#include "protocol/raft/entry.hpp"

#include <vector>

namespace troupe {

enum class member_part { voter, learner, none };

/// The configuration in which these have this part, and all others the one that they had.
raft::configuration with_part(raft::configuration members, const std::vector<replica_id>& who,
                              member_part part);

} // namespace troupe
