#include "testkit/cluster/chaos/administrator.hpp"

#include "testkit/cluster/members.hpp"

#include <algorithm>

namespace troupe::chaos {

bool can_do_without(const cluster& c, const std::set<replica_id>& in_trouble) {
  return std::all_of(c.ids().begin(), c.ids().end(), [&](replica_id id) {
    const auto& voters = c.members(id).voters;
    const auto well =
        std::count_if(voters.begin(), voters.end(), [&](replica_id v) { return !in_trouble.contains(v); });
    return static_cast<std::size_t>(well) > voters.size() / 2;
  });
}

bool make_all_voters(cluster& c, instant limit) {
  // A change is rejected while another is pending or there is no leader, so retry.
  constexpr duration patience = std::chrono::milliseconds(20);
  const auto is_broken = [&c] { return !c.violations().empty(); };
  while (c.now() < limit && !is_broken()) {
    const auto leader = c.leader();
    const auto& voters = c.members(leader.value_or(c.ids().front())).voters;
    const auto missing = std::find_if(c.ids().begin(), c.ids().end(), [&](replica_id id) {
      return !std::binary_search(voters.begin(), voters.end(), id);
    });
    const bool is_done = leader && missing == c.ids().end() &&
                         c.core(*leader).commit_index() == c.core(*leader).log().last_index();
    if (is_done)
      return true;
    if (leader && missing != c.ids().end())
      c.reconfigure(*leader, with_part(c.members(*leader), {*missing}, member_part::voter));
    c.run_until(is_broken, std::min(c.now() + patience, limit));
  }
  return false;
}

} // namespace troupe::chaos
