#include "actors/network/redis/readiness.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::redis {

std::string unready_reason(const cluster_status& status, bool is_loading) {
  const auto& members = status.members;
  const auto self = std::ranges::find(members, status.id, &cluster_status::member::id);
  const auto leader = std::ranges::find(members, true, &cluster_status::member::is_leader);
  if (is_loading)
    return "the node is loading its data";
  if (self == members.end() || self->role == "joining")
    return "the node is not a member of a cluster";
  // A voter forgets a silent leader by itself. The reports stop also while the leader runs a script.
  if (leader == members.end() || (self->role != "voter" && !leader->is_reachable))
    return "the node has no contact with a leader";
  if (!status.has_caught_up)
    return "the node has not caught up since its start";
  if (self->is_stalled)
    return "the node is stalled: it lags and makes no progress";
  if (self->lag > max_healthy_lag)
    return fmt::format("the node lags by {} entries", self->lag);
  return {};
}

} // namespace troupe::redis
