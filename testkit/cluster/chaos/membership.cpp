#include "testkit/cluster/chaos/membership.hpp"

#include "testkit/cluster/members.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

bool has_quorum_without(const test_cluster& cluster, const std::set<replica_id>& faulty) {
  return std::all_of(cluster.ids().begin(), cluster.ids().end(), [&](replica_id id) {
    const auto& voters = cluster.members(id).voters;
    const auto healthy = std::count_if(voters.begin(), voters.end(),
                                       [&](replica_id voter) { return !faulty.contains(voter); });
    return static_cast<std::size_t>(healthy) > voters.size() / 2;
  });
}

bool promote_all(test_cluster& cluster, instant deadline) {
  // A change is rejected while another is pending or there is no leader, so retry.
  constexpr duration retry_interval = std::chrono::milliseconds(20);
  const auto has_violation = [&cluster] { return !cluster.violations().empty(); };
  while (cluster.now() < deadline && !has_violation()) {
    const auto leader = cluster.leader();
    const auto& voters = cluster.members(leader.value_or(cluster.ids().front())).voters;
    const auto missing = std::find_if(cluster.ids().begin(), cluster.ids().end(), [&](replica_id id) {
      return !std::binary_search(voters.begin(), voters.end(), id);
    });
    const bool is_done = leader && missing == cluster.ids().end() &&
                         cluster.core(*leader).commit_index() == cluster.core(*leader).log().last_index();
    if (is_done)
      return true;
    if (leader && missing != cluster.ids().end())
      cluster.reconfigure(*leader, with_role(cluster.members(*leader), {*missing}, member_role::voter));
    cluster.run_until(has_violation, std::min(cluster.now() + retry_interval, deadline));
  }
  return false;
}

} // namespace troupe::testkit::chaos
