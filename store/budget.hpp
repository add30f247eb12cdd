#pragma once
// Bounds the memory and work of one log entry or read. See docs/decisions/0017-bounded-apply.md.

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe::store {

/// Limits that can decide whether a write takes effect, and are therefore part of the replicated state.
/// Changing a default changes the meaning of existing logs: it requires a new command version.
struct apply_limits {
  std::uint64_t memory_bytes = 128 << 20;       ///< temporaries, and stored data that is not in the request
  std::uint64_t steps = 500'000'000;            ///< in Lua steps; see lua/step_budget.hpp
  std::uint64_t script_buffer_bytes = 64 << 20; ///< the arguments, or the reply, of one redis.call

  /// The range of each limit.
  static constexpr std::uint64_t min_value = 1'024;
  static constexpr std::uint64_t max_value = std::uint64_t{1} << 40;

  friend bool operator==(const apply_limits&, const apply_limits&) = default;
};

/// A limit and its name in TROUPE LIMITS.
struct named_limit {
  std::string_view name;
  std::uint64_t apply_limits::*value;
};
inline constexpr named_limit memory_limit{"max-request-memory", &apply_limits::memory_bytes};
inline constexpr named_limit step_limit{"max-request-steps", &apply_limits::steps};
inline constexpr named_limit script_buffer_limit{"max-script-buffer", &apply_limits::script_buffer_bytes};
inline constexpr named_limit named_limits[] = {memory_limit, step_limit, script_buffer_limit};

/// The remaining resources of a request (a command, script or transaction). A command charges the budget
/// before it changes anything, with amounts that are equal on every node. A charge that does not fit throws
/// `command_error` and consumes nothing.
class budget {
 public:
  explicit budget(const apply_limits& limits = {})
      : limits_(limits), bytes_left_(limits.memory_bytes), steps_left_(limits.steps) {}

  /// Checks that a temporary of this size fits.
  void require_memory(std::uint64_t bytes) const {
    if (bytes > bytes_left_)
      reject(memory_limit);
  }
  /// Charges for memory that outlives the command. Deletions refund nothing, because freeing is lazy.
  void allocate(std::uint64_t bytes) {
    require_memory(bytes);
    bytes_left_ -= bytes;
  }
  /// Charges for extending a string, if the new size is larger.
  void grow(std::size_t old_bytes, std::size_t new_bytes) {
    allocate(new_bytes > old_bytes ? new_bytes - old_bytes : 0);
  }
  std::uint64_t bytes_left() const { return bytes_left_; }

  void charge_steps(std::uint64_t steps) {
    if (steps > steps_left_)
      reject(step_limit);
    steps_left_ -= steps;
  }
  /// Charges for looking up or copying `elements` elements with a total size of `bytes`.
  void charge_elements(std::uint64_t elements, std::uint64_t bytes);
  /// Records work that is already done. Never throws.
  void record_steps(std::uint64_t steps) { steps_left_ -= steps < steps_left_ ? steps : steps_left_; }

  /// Throws the `command_error` for exceeding this limit.
  [[noreturn]] void reject(const named_limit& limit) const;

 private:
  apply_limits limits_;
  std::uint64_t bytes_left_;
  std::uint64_t steps_left_;
};

} // namespace troupe::store
