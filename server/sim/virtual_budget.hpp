#pragma once
// The memory budget of a simulated server. It measures no heap: its level follows from the size of the data,
// and from faults. The node's own code decides what to do about it.

#include "server/sim/settings.hpp"
#include "server/store/limits/memory_budget.hpp"
#include "server/store/limits/sizing.hpp"
#include "testkit/cluster/simulation/simulation.hpp"

namespace troupe::testkit {

class virtual_budget final : public store::memory_budget {
 public:
  /// @param started_at  when the cluster was created
  /// @param memory  what a test has set; must outlive this object
  /// @param data_bytes  returns the size of the node's data, including a snapshot that it loads
  virtual_budget(const simulation& sim, instant started_at, replica_id node, memory_faults faults,
                 virtual_memory& memory, std::function<std::uint64_t()> data_bytes)
      : sim_(sim), started_at_(started_at), node_(node), faults_(faults), memory_(memory),
        data_bytes_(std::move(data_bytes)) {}

  store::memory_level level_after(std::uint64_t) override {
    return is_depleted() ? store::memory_level::exhausted : std::max(memory_.least_level, random_level());
  }
  std::uint64_t data_capacity() const override {
    return store::data_capacity_for(memory_.limit > 0 ? memory_.limit : ample_bytes);
  }
  bool is_depleted() const override {
    return is_fragmented() || (memory_.limit > 0 && data_bytes_() > memory_.limit);
  }
  std::uint64_t large_gap_bytes() const override { return is_fragmented() ? ample_bytes : 0; }

  /// Call before each entry. During the memory faults, some entries fragment the heap for one period.
  void on_applying(log_index index) {
    constexpr std::uint64_t entries_per_fault = 29;
    if ((faults_.seed + index.value * (7 + 6U * node_.value)) % entries_per_fault == 0)
      fragmented_until_ = std::min(sim_.now() + faults_.period, started_at_ + faults_.length);
  }

  /// Call when the node begins to load a snapshot. Returns how long that takes. It closes the gaps, except in
  /// a quarter of the memory faults, so that a node also halts.
  duration on_load() {
    memory_.is_fragmented = false;
    const auto time = std::clamp(started_at_ + faults_.length - sim_.now(), duration::zero(), faults_.period);
    const bool is_in_vain = random_source(faults_.seed + ++loads_, node_.value).below(4) == 0;
    fragmented_until_ = is_in_vain && is_fragmented()
                            ? std::min(sim_.now() + 2 * time, started_at_ + faults_.length)
                            : instant{};
    return time;
  }

 private:
  static constexpr std::uint64_t ample_bytes = std::uint64_t{1} << 40;

  bool is_fragmented() const { return memory_.is_fragmented || sim_.now() < fragmented_until_; }

  /// A function of the time, so that it does not depend on how often the node asks.
  store::memory_level random_level() const {
    using enum store::memory_level;
    const auto elapsed = sim_.now() - started_at_;
    if (elapsed >= faults_.length)
      return ok;
    const auto period = static_cast<std::uint64_t>(elapsed / faults_.period);
    constexpr store::memory_level levels[] = {ok, ok, low, critical};
    return levels[random_source(faults_.seed + period, node_.value).below(std::size(levels))];
  }

  const simulation& sim_;
  instant started_at_;
  replica_id node_;
  memory_faults faults_;
  virtual_memory& memory_;
  std::function<std::uint64_t()> data_bytes_;
  instant fragmented_until_;
  std::uint64_t loads_ = 0;
};

} // namespace troupe::testkit
