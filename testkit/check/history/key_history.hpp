#pragma once
// The history of one key, preprocessed for the search: operations become steps between interned values, and
// calls and returns become an ordered event list.

#include "testkit/check/history/history.hpp"
#include "testkit/check/history/value_space.hpp"

#include <span>

namespace troupe::history {

/// How the search treats an operation. Shrinking uses the weaker modes.
enum class check_mode : std::uint8_t {
  as_recorded,
  optional, ///< takes effect between call and return, or never; the result is ignored
  pending,  ///< the completion is treated as unknown
  excluded
};

struct search_operation {
  const history::operation* operation = nullptr;
  history::check_mode check_mode = check_mode::as_recorded;
};

enum class step_kind : std::uint8_t {
  read,     ///< requires the value `expected`
  mismatch, ///< requires any value except `expected` (a failed cas)
  set,      ///< stores `written`
  append,   ///< appends `suffix`
  cas       ///< requires `expected`, stores `written`
};

struct step {
  step_kind kind = step_kind::read;
  bool required = true; ///< if false, the step may be skipped at its return
  value_id expected = 0;
  value_id written = 0;
  std::uint32_t suffix = 0;
  std::uint32_t call_pos = 0; ///< this and `return_pos` index key_history::events
  std::uint32_t return_pos = 0;
  std::uint32_t slot = 0;      ///< unique among overlapping steps
  std::uint64_t effect = 0;    ///< equal for equivalent writes; 0 for reads
  std::uint32_t operation = 0; ///< index into the input operations

  /// An `expected` value that no state matches.
  static constexpr value_id unmatchable = 0xFFFFFFFF;

  bool is_write() const { return kind != step_kind::read && kind != step_kind::mismatch; }
  /// Whether the step can be linearized when the register holds `value`.
  bool is_legal(value_id value) const {
    switch (kind) {
    case step_kind::read:
    case step_kind::cas:
      return value == expected;
    case step_kind::mismatch:
      return value != expected;
    case step_kind::set:
    case step_kind::append:
      return true;
    }
    return false;
  }
};

/// Holds views into the operations, which must outlive it. Precondition: their values total less than 4 GiB.
struct key_history {
  explicit key_history(std::span<const search_operation> ops);

  /// Completed operations, sorted by call. Each must be linearized before its return.
  std::vector<step> steps;
  /// Writes without a return, sorted by call. Each may take effect at any time after its call, or never.
  std::vector<step> pending_steps;
  std::vector<std::string_view> suffixes;
  /// For each suffix, the observed values that contain it. Incomplete for very long histories.
  std::vector<std::vector<std::uint32_t>> suffix_usage;
  value_space values;
  value_id initial = value_space::unobservable;
  /// Calls and returns of `steps` in time order: 2 * step is a call, 2 * step + 1 a return.
  std::vector<std::uint32_t> events;
  std::uint32_t slot_count = 0;
  bool has_mismatch = false; ///< whether any step is a step_kind::mismatch
};

} // namespace troupe::history
