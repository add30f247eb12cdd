#pragma once
// Deterministic cost accounting for scripts.

#include <cstddef>
#include <cstdint>

namespace troupe::store::lua {

/// Counts a script's work in steps instead of time, so that every node aborts it at the same point. A step is
/// about 5 ns. Operations whose cost grows with their input are charged in proportion.
class step_budget {
 public:
  explicit step_budget(std::int64_t steps) : remaining_(steps) {}
  step_budget(const step_budget&) = delete;
  step_budget& operator=(const step_budget&) = delete;

  void charge(std::uint64_t steps) {
    constexpr std::uint64_t max_charge = std::uint64_t{1} << 40; // prevents overflow
    remaining_ -= static_cast<std::int64_t>(steps < max_charge ? steps : max_charge);
    if (remaining_ < -static_cast<std::int64_t>(max_charge))
      remaining_ = -1;
  }
  void exhaust() { remaining_ = -1; }
  bool is_exhausted() const { return remaining_ < 0; }
  std::int64_t remaining() const { return remaining_; }

  /// The cost of visiting one key or element.
  static constexpr std::uint64_t entry_cost = 20;
  /// The cost of copying, comparing or allocating bytes.
  static constexpr std::uint64_t byte_cost(std::size_t bytes) { return bytes / 32; }

 private:
  std::int64_t remaining_;
};

/// The budget of the script running on this thread. Global, because some of Lua's internal functions take no
/// lua_State.
inline thread_local step_budget* current_budget = nullptr;

inline void charge(std::uint64_t steps) {
  if (current_budget)
    current_budget->charge(steps);
}

} // namespace troupe::store::lua
