#pragma once
#include "protocol/raft/core.hpp"
#include "protocol/raft/quorum.hpp"

#include <utility>
#include <vector>

namespace troupe::raft {

/// The largest value that a majority of the voters has reached. Learners never count, nor does a leader that
/// is not a voter.
template <class Value, class Get>
Value core::quorum_value(Value own_value, Get get) const {
  const auto& configuration = active_configuration();
  std::vector<Value> values;
  values.reserve(configuration.voters.size());
  if (is_voter())
    values.push_back(own_value);
  for (const auto& peer : std::get<leader>(role_).followers)
    if (configuration.is_voter(peer.id))
      values.push_back(get(peer));
  return reached_by_quorum(std::move(values));
}

} // namespace troupe::raft
