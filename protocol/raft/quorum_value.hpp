#pragma once
#include "protocol/raft/progress.hpp"
#include "protocol/raft/quorum.hpp"

#include <span>
#include <utility>
#include <vector>

namespace troupe::raft {

/// The largest value that a majority of the voters has reached. Learners never count, nor does a leader that
/// is not a voter.
/// @param get  returns the value of a follower
template <class Value, class Get>
Value quorum_value(const configuration& members, replica_id self, Value own_value,
                   std::span<const progress> followers, Get get) {
  std::vector<Value> values;
  values.reserve(members.voters.size());
  if (members.is_voter(self))
    values.push_back(own_value);
  for (const auto& peer : followers)
    if (members.is_voter(peer.id))
      values.push_back(get(peer));
  return reached_by_quorum(std::move(values));
}

} // namespace troupe::raft
