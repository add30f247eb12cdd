#include "testkit/course/events.hpp"

#include <algorithm>

namespace troupe::course {

namespace {

/// Adds random replicas until there is a majority.
std::vector<replica_id> fill_up(std::vector<replica_id> inside, std::size_t replicas, random_source& random) {
  std::vector<replica_id> others;
  for (std::size_t i = 0; i < replicas; ++i)
    if (const replica_id id{static_cast<std::uint16_t>(i)};
        std::find(inside.begin(), inside.end(), id) == inside.end())
      others.push_back(id);
  while (inside.size() < replicas / 2 + 1) {
    const auto at = others.begin() + static_cast<std::ptrdiff_t>(random.below(others.size()));
    inside.push_back(*at);
    others.erase(at);
  }
  std::sort(inside.begin(), inside.end());
  return inside;
}

} // namespace

std::optional<replica_id> leader_to_kill(const situation& now) {
  const bool lives = std::find(now.living.begin(), now.living.end(), now.leader) != now.living.end();
  return lives ? std::optional(now.leader) : std::nullopt;
}

std::optional<replica_id> non_leader_to_kill(const situation& now, random_source& random) {
  auto candidates = now.living;
  std::erase(candidates, now.leader);
  return now.living.size() > 1 ? std::optional(random.pick(candidates)) : std::nullopt;
}

std::vector<replica_id> random_majority(const situation& now, random_source& random) {
  return fill_up({}, now.replicas, random);
}

std::vector<replica_id> majority_with_leader(const situation& now, random_source& random) {
  return fill_up({now.leader}, now.replicas, random);
}

} // namespace troupe::course
