#pragma once
// Moves the Raft configuration towards the desired membership by single-server changes (thesis 4.1).

#include "protocol/raft/core.hpp"

#include <optional>
#include <vector>

namespace troupe::raft {

/// Returns the leader's next configuration change or leadership transfer, or nullopt if none is needed or
/// possible yet.
///
/// A new node is a learner until it has caught up. It is promoted if that makes the voter count odd, or if a
/// second learner is ready, because an even count adds no fault tolerance. Every change keeps a quorum
/// reachable.
/// @param desired  sorted member ids
/// @param desired_since  the commit index when they were requested. Only a voter that has stored that entry
///   counts towards the new quorum. One that had just failed would still look reachable, and a configuration
///   that needs it could be neither committed nor undone.
std::optional<input> next_membership_change(const std::vector<replica_id>& desired, const core& leader,
                                            instant now, log_index desired_since = {});

/// Chooses a reachable voter: if possible a fit one, then the preferred one, and then by the match index.
/// Returns `no_replica` if there is none, or if this node is not the leader.
replica_id pick_transferee(const core& leader, instant now);

} // namespace troupe::raft
