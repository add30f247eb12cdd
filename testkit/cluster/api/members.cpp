#include "testkit/cluster/api/members.hpp"

#include <algorithm>

namespace troupe::testkit {

std::vector<replica_id> first_replicas(std::size_t count) {
  std::vector<replica_id> all;
  for (std::size_t i = 0; i < count; ++i)
    all.push_back({static_cast<std::uint16_t>(i)});
  return all;
}

std::vector<replica_id> all_but(std::vector<replica_id> ids, replica_id left_out) {
  std::erase(ids, left_out);
  return ids;
}

raft::configuration with_role(raft::configuration members, const std::vector<replica_id>& ids,
                              member_role role) {
  for (auto* list : {&members.voters, &members.learners})
    std::erase_if(*list, [&ids](replica_id id) { return std::ranges::contains(ids, id); });
  if (role == member_role::none)
    return members;
  auto& list = role == member_role::voter ? members.voters : members.learners;
  list.insert(list.end(), ids.begin(), ids.end());
  std::sort(list.begin(), list.end());
  return members;
}

} // namespace troupe::testkit
