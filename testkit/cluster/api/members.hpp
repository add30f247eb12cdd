#pragma once
// Builds lists of replicas, and configurations for membership changes.

#include "troupe/protocol/raft/entry.hpp"

#include <vector>

namespace troupe::testkit {

/// Returns the ids from 0000 on.
std::vector<replica_id> first_replicas(std::size_t count);
/// Returns `ids` without `left_out`.
std::vector<replica_id> all_but(std::vector<replica_id> ids, replica_id left_out);

enum class member_role { voter, learner, none };

/// Returns `members` with `ids` assigned to `role`. `member_role::none` removes them.
raft::configuration with_role(raft::configuration members, const std::vector<replica_id>& ids,
                              member_role role);

} // namespace troupe::testkit
