#pragma once
// What a script may cost.

#include <cstddef>
#include <cstdint>

namespace troupe::kv::script {

/// Counts the work of a script in steps, alike on every node: so it is stopped at the same point everywhere.
/// A step takes some 5 ns. Whatever takes longer for longer data is charged for it.
class meter {
 public:
  explicit meter(std::int64_t steps) : left_(steps) {}
  meter(const meter&) = delete;
  meter& operator=(const meter&) = delete;

  void charge(std::uint64_t steps) {
    constexpr std::uint64_t most = std::uint64_t{1} << 40; // a sum of some never overflows
    left_ -= static_cast<std::int64_t>(steps < most ? steps : most);
    if (left_ < -static_cast<std::int64_t>(most))
      left_ = -1;
  }
  void use_up() { left_ = -1; }
  bool is_spent() const { return left_ < 0; }
  std::int64_t left() const { return left_; }

  /// For looking at a key or at an element.
  static constexpr std::uint64_t for_entry = 20;
  /// For copying, comparing or making so many bytes.
  static constexpr std::uint64_t for_bytes(std::size_t n) { return n / 32; }

 private:
  std::int64_t left_;
};

/// Of the script that runs in this thread. Lua's own functions have no other way to it.
inline thread_local meter* running_meter = nullptr;

inline void charge(std::uint64_t steps) {
  if (running_meter)
    running_meter->charge(steps);
}

} // namespace troupe::kv::script
