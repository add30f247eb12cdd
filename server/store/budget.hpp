#pragma once
// Bounds the memory and work of one log entry or read. See docs/decisions/0017-bounded-apply.md.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::store {

/// A step is about 5 ns of work. These are the costs of visiting one key or element, and of copying or
/// comparing bytes.
inline constexpr std::uint64_t element_steps = 20;
constexpr std::uint64_t byte_steps(std::size_t bytes) { return bytes / 32; }

/// The cluster-wide limits. Only the node that runs a script checks those for scripts. The others can decide
/// whether a logged write takes effect, so changing their defaults requires a new command version.
struct apply_limits {
  std::uint64_t memory_bytes = 128 << 20; ///< temporaries, and stored data that is not in the request
  std::uint64_t steps = 500'000'000;
  std::uint64_t script_time_ms = 5'000;
  std::uint64_t script_memory_bytes = 128 << 20; ///< the Lua heap; also one redis.call, or its reply
  std::uint64_t script_effect_bytes = 32 << 20;  ///< the log entry with the effects and the reply
  std::uint64_t maxmemory = 0;                   ///< of all data; 0: unlimited. See oom.hpp

  friend bool operator==(const apply_limits&, const apply_limits&) = default;
};

/// A limit, its name in CONFIG and TROUPE LIMITS, and its range.
struct named_limit {
  std::string_view name;
  std::uint64_t apply_limits::*value;
  std::uint64_t min_value = 1'024;
  std::uint64_t max_value = std::uint64_t{1} << 40;
};
inline constexpr named_limit memory_limit{"max-request-memory", &apply_limits::memory_bytes};
inline constexpr named_limit step_limit{"max-request-steps", &apply_limits::steps};
inline constexpr named_limit script_time_limit{"max-script-time-ms", &apply_limits::script_time_ms, 1,
                                               3'600'000};
inline constexpr named_limit script_memory_limit{"max-script-memory", &apply_limits::script_memory_bytes};
inline constexpr named_limit script_effects_limit{"max-script-effects", &apply_limits::script_effect_bytes,
                                                  1'024, apply_limits{}.script_effect_bytes};
inline constexpr named_limit maxmemory_limit{"maxmemory", &apply_limits::maxmemory, 0, INT64_MAX};
inline constexpr named_limit named_limits[] = {memory_limit,        step_limit,           script_time_limit,
                                               script_memory_limit, script_effects_limit, maxmemory_limit};

/// The error message for a request that exceeds this limit.
std::string limit_error(const apply_limits& limits, const named_limit& limit);

/// The remaining resources of a request (a command, script or transaction). A command charges the budget
/// before it changes anything, with amounts that are equal on every node. A charge that does not fit throws
/// `command_error` and consumes nothing.
class budget {
 public:
  explicit budget(const apply_limits& limits = {})
      : limits_(limits), bytes_left_(limits.memory_bytes), steps_left_(limits.steps) {}
  static budget unlimited() { return budget({.memory_bytes = UINT64_MAX, .steps = UINT64_MAX}); }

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

  void charge_steps(std::uint64_t steps) {
    if (steps > steps_left_)
      reject(step_limit);
    steps_left_ -= steps;
  }
  /// Charges for looking up or copying `elements` elements with a total size of `bytes`.
  void charge_elements(std::uint64_t elements, std::uint64_t bytes);
  /// Charges for finding or adding a member. A packed collection compares it with `search_length` others.
  void charge_lookup(std::string_view member, std::size_t search_length) {
    charge_elements(1, member.size());
    charge_steps(search_length);
  }
  /// Records work that is already done. Never throws.
  void record_steps(std::uint64_t steps) { steps_left_ -= steps < steps_left_ ? steps : steps_left_; }
  std::uint64_t steps_left() const { return steps_left_; }

  /// Throws the `command_error` for exceeding this limit.
  [[noreturn]] void reject(const named_limit& limit) const;

 private:
  apply_limits limits_;
  std::uint64_t bytes_left_;
  std::uint64_t steps_left_;
};

} // namespace troupe::store
