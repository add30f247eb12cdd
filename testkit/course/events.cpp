#include "testkit/course/events.hpp"

#include <algorithm>

namespace troupe::course {

namespace {

/// Adds random replicas until there is a majority.
std::vector<replica_id> extend_to_majority(std::vector<replica_id> inside, std::size_t replicas,
                                           random_source& rng) {
  std::vector<replica_id> others;
  for (std::size_t i = 0; i < replicas; ++i)
    if (const replica_id id{static_cast<std::uint16_t>(i)};
        std::find(inside.begin(), inside.end(), id) == inside.end())
      others.push_back(id);
  while (inside.size() < replicas / 2 + 1) {
    const auto at = others.begin() + static_cast<std::ptrdiff_t>(rng.below(others.size()));
    inside.push_back(*at);
    others.erase(at);
  }
  std::sort(inside.begin(), inside.end());
  return inside;
}

} // namespace

std::optional<replica_id> leader_to_kill(const cluster_view& view) {
  const bool is_alive = std::find(view.alive.begin(), view.alive.end(), view.leader) != view.alive.end();
  return is_alive ? std::optional(view.leader) : std::nullopt;
}

std::optional<replica_id> non_leader_to_kill(const cluster_view& view, random_source& rng) {
  auto candidates = view.alive;
  std::erase(candidates, view.leader);
  return view.alive.size() > 1 ? std::optional(rng.pick(candidates)) : std::nullopt;
}

std::vector<replica_id> random_majority(const cluster_view& view, random_source& rng) {
  return extend_to_majority({}, view.replicas, rng);
}

std::vector<replica_id> majority_with_leader(const cluster_view& view, random_source& rng) {
  return extend_to_majority({view.leader}, view.replicas, rng);
}

} // namespace troupe::course
