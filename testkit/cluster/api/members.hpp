#pragma once
// Builds configurations for membership changes.

#include "troupe/protocol/raft/entry.hpp"

#include <vector>

namespace troupe::testkit {

enum class member_role { voter, learner, none };

/// Returns `members` with `ids` assigned to `role`. `member_role::none` removes them.
raft::configuration with_role(raft::configuration members, const std::vector<replica_id>& ids,
                              member_role role);

} // namespace troupe::testkit
