#include "testkit/cluster/api/members.hpp"

#include <algorithm>

namespace troupe::testkit {

raft::configuration with_role(raft::configuration members, const std::vector<replica_id>& ids,
                              member_role role) {
  for (auto* list : {&members.voters, &members.learners})
    std::erase_if(*list,
                  [&ids](replica_id id) { return std::find(ids.begin(), ids.end(), id) != ids.end(); });
  if (role == member_role::none)
    return members;
  auto& list = role == member_role::voter ? members.voters : members.learners;
  list.insert(list.end(), ids.begin(), ids.end());
  std::sort(list.begin(), list.end());
  return members;
}

} // namespace troupe::testkit
