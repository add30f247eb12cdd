#pragma once
// The memory budget of a simulated server. It does not measure anything: its level is a fault.

#include "server/sim/settings.hpp"
#include "server/store/limits/memory_budget.hpp"
#include "testkit/cluster/virtual_cluster.hpp"

namespace troupe::testkit {

class virtual_budget final : public store::memory_budget {
 public:
  /// @param started_at  when the cluster was created
  /// @param least  the level that a test has set; must outlive this object
  virtual_budget(const virtual_cluster& cluster, instant started_at, replica_id node, memory_faults faults,
                 const store::memory_level& least)
      : cluster_(cluster), started_at_(started_at), node_(node), faults_(faults), least_(least) {}

  store::memory_level level_after(std::uint64_t) override { return std::max(least_, random_level()); }

  /// Whether the node reloads its data before this entry.
  bool forces_reload(log_index index) const {
    constexpr std::uint64_t entries_per_reload = 29;
    return cluster_.now() - started_at_ < faults_.length &&
           (faults_.seed + index.value * (7 + 6U * node_.value)) % entries_per_reload == 0;
  }

  /// How long the node takes to load a snapshot.
  duration load_time() const {
    return std::clamp(started_at_ + faults_.length - cluster_.now(), duration::zero(), faults_.period);
  }

 private:
  /// A function of the time, so that it does not depend on how often the node asks.
  store::memory_level random_level() const {
    using enum store::memory_level;
    const auto elapsed = cluster_.now() - started_at_;
    if (elapsed >= faults_.length)
      return ok;
    const auto period = static_cast<std::uint64_t>(elapsed / faults_.period);
    constexpr store::memory_level levels[] = {ok, ok, low, critical};
    return levels[random_source(faults_.seed + period, node_.value).below(std::size(levels))];
  }

  const virtual_cluster& cluster_;
  instant started_at_;
  replica_id node_;
  memory_faults faults_;
  const store::memory_level& least_;
};

} // namespace troupe::testkit
