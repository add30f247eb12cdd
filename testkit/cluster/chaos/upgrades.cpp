#include "testkit/cluster/chaos/upgrades.hpp"

#include "testkit/cluster/chaos/node_chaos.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

constexpr std::uint64_t upgrade_rng_stream = 276;

} // namespace

/// The upgrade ends early enough for the new version to get requests.
void add_upgrades(node_schedule& plan) {
  random_source rng(plan.seed, upgrade_rng_stream);
  const auto add = [&](duration at, std::size_t node, std::size_t program) {
    plan.faults.push_back({.at = std::min(at, plan.fault_phase),
                           .targets = {replica_id{static_cast<std::uint16_t>(node)}},
                           .kind = node_upgrade_fault{program, rng.bernoulli(0.6)}});
  };
  const auto begin = uniform(rng, 0s, plan.fault_phase / 3);
  const auto length = one_of<duration>(rng, {0s, 100ms, plan.fault_phase / 3, plan.fault_phase / 3});
  for (std::size_t node = 0; node < plan.setup.replicas; ++node)
    add(begin + uniform(rng, 0s, length), node, new_program);
  for (auto count = rng.below(4); count > 0; --count) {
    const auto node = rng.below(plan.setup.replicas);
    const auto at = begin + (rng.bernoulli(0.5) ? uniform(rng, 0s, length) : length + uniform(rng, 0s, 2s));
    add(at, node, old_program);
    if (rng.bernoulli(0.8))
      add(at + uniform(rng, 0s, 2s), node, new_program);
  }
  sort_and_number(plan.faults);
}

upgrade_operator::upgrade_operator(node_cluster& cluster, const node_schedule& plan)
    : cluster_(cluster), version_(plan.setup.version) {
  constexpr duration reaction_time = std::chrono::milliseconds(50);
  cluster_.on_refusal([this, reaction_time](replica_id id) {
    cluster_.schedule_at(cluster_.now() + reaction_time, [this, id] {
      if (cluster_.internals().is_alive(id)) // another fault has restarted it, and it may be refused again
        return;
      cluster_.install(id, new_program);
      cluster_.start(id);
    });
  });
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
