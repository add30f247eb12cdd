#pragma once
// How a cluster gets from those who take part to those who should: one small change at a time (D 4.1).

#include "protocol/raft/core.hpp"

#include <optional>
#include <vector>

namespace troupe::nodes {

/// What the leader is to do next; nothing if all is as it should be, or if it has to wait.
///
/// A newcomer is a learner until it has caught up. It becomes a voter if that makes their number odd; else it
/// waits for a second learner, since an even number survives no more losses than one less. The living stay a
/// majority.
/// @param wanted  sorted
std::optional<raft::input> next_change(const std::vector<replica_id>& wanted, const raft::core& leader,
                                       instant now);

/// The voter that is best prepared to lead in place of this one; nobody if there is none, or if this one does
/// not lead.
replica_id find_heir(const raft::core& leader, instant now);

} // namespace troupe::nodes
