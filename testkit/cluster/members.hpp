#pragma once
// Builds configurations for membership changes.

#include "protocol/raft/entry.hpp"

#include <vector>

namespace troupe {

enum class member_part { voter, learner, none };

/// Returns `members` with `ids` assigned to `role`. `member_role::none` removes them.
raft::configuration with_part(raft::configuration members, const std::vector<replica_id>& who,
                              member_part part);

} // namespace troupe
