#include "testkit/cluster/chaos/upgrades.hpp"

#include "testkit/cluster/chaos/random_values.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

constexpr std::uint64_t upgrade_rng_stream = 276;

} // namespace

/// The upgrade ends early enough for the new version to get requests.
void add_upgrades(schedule& plan) {
  using namespace std::chrono_literals;
  random_source rng(plan.seed, upgrade_rng_stream);
  const auto add = [&](duration at, std::size_t node, bool is_downgrade) {
    fault spec;
    spec.kind = fault_kind::upgrade;
    spec.at = std::min(at, plan.fault_phase);
    spec.targets = {{static_cast<std::uint16_t>(node)}};
    spec.is_downgrade = is_downgrade;
    spec.is_clean = rng.bernoulli(0.6);
    spec.is_of_node = true;
    plan.faults.push_back(std::move(spec));
  };
  const auto begin = uniform(rng, 0s, plan.fault_phase / 3);
  const auto length = one_of<duration>(rng, {0s, 100ms, plan.fault_phase / 3, plan.fault_phase / 3});
  for (std::size_t node = 0; node < plan.setup.replicas; ++node)
    add(begin + uniform(rng, 0s, length), node, false);
  for (auto count = rng.below(4); count > 0; --count) {
    const auto node = rng.below(plan.setup.replicas);
    const auto at = begin + (rng.bernoulli(0.5) ? uniform(rng, 0s, length) : length + uniform(rng, 0s, 2s));
    add(at, node, true);
    if (rng.bernoulli(0.8))
      add(at + uniform(rng, 0s, 2s), node, false);
  }
  std::ranges::stable_sort(plan.faults, {}, &fault::at);
  for (std::size_t number = 0; auto& spec : plan.faults)
    spec.number = number++;
}

upgrade_operator::upgrade_operator(node_cluster& cluster, const schedule& plan)
    : cluster_(cluster), version_(plan.setup.version) {
  constexpr duration reaction_time = std::chrono::milliseconds(50);
  cluster_.on_refusal([this, reaction_time](replica_id id) {
    cluster_.schedule_at(cluster_.now() + reaction_time, [this, id] {
      if (cluster_.is_alive(id)) // another fault has restarted it, and it may be refused again
        return;
      cluster_.install(id, new_program);
      cluster_.start(id);
    });
  });
}

/// A node that is down gets the program at its next start.
void upgrade_operator::inject(const fault& spec, const std::vector<replica_id>& targets) {
  for (const auto id : targets) {
    const bool was_alive = cluster_.is_alive(id);
    spec.is_clean&& was_alive && !cluster_.paused(id) ? cluster_.shut_down(id) : cluster_.crash(id);
    cluster_.install(id, spec.is_downgrade ? old_program : new_program);
    if (was_alive)
      cluster_.start(id);
  }
}

std::optional<std::string> upgrade_operator::await_version() {
  constexpr duration limit = std::chrono::seconds(30);
  const auto is_new = [this](replica_id id) { return cluster_.program_of(id).version == version_; };
  if (!std::ranges::all_of(cluster_.ids(), is_new) ||
      cluster_.run_until([this] { return cluster_.cluster_version() == version_; }, cluster_.now() + limit))
    return std::nullopt;
  return fmt::format("an upgrade ends: all nodes have had version {} for {:g} s, but the cluster has {}",
                     version_, in_seconds(limit), cluster_.cluster_version());
}

} // namespace troupe::testkit::chaos
