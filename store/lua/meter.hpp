#pragma once
// Deterministic cost accounting for scripts.

#include <cstddef>
#include <cstdint>

namespace troupe::kv::script {

/// Counts a script's work in steps instead of time, so that every node aborts it at the same point. A step is
/// about 5 ns. Operations whose cost grows with their input are charged in proportion.
class meter {
 public:
  explicit meter(std::int64_t steps) : left_(steps) {}
  meter(const meter&) = delete;
  meter& operator=(const meter&) = delete;

  void charge(std::uint64_t steps) {
    constexpr std::uint64_t most = std::uint64_t{1} << 40; // prevents overflow
    left_ -= static_cast<std::int64_t>(steps < most ? steps : most);
    if (left_ < -static_cast<std::int64_t>(most))
      left_ = -1;
  }
  void use_up() { left_ = -1; }
  bool is_spent() const { return left_ < 0; }
  std::int64_t left() const { return left_; }

  /// The cost of visiting one key or element.
  static constexpr std::uint64_t for_entry = 20;
  /// The cost of copying, comparing or allocating bytes.
  static constexpr std::uint64_t for_bytes(std::size_t n) { return n / 32; }

 private:
  std::int64_t left_;
};

/// The budget of the script running on this thread. Global, because some of Lua's internal functions take no
/// lua_State.
inline thread_local meter* running_meter = nullptr;

inline void charge(std::uint64_t steps) {
  if (running_meter)
    running_meter->charge(steps);
}

} // namespace troupe::kv::script
