#include "testkit/cluster/members.hpp"

#include <algorithm>

namespace troupe {

raft::configuration with_part(raft::configuration members, const std::vector<replica_id>& who,
                              member_part part) {
  for (auto* list : {&members.voters, &members.learners})
    std::erase_if(*list,
                  [&who](replica_id id) { return std::find(who.begin(), who.end(), id) != who.end(); });
  if (part == member_part::none)
    return members;
  auto& list = part == member_part::voter ? members.voters : members.learners;
  list.insert(list.end(), who.begin(), who.end());
  std::sort(list.begin(), list.end());
  return members;
}

} // namespace troupe
