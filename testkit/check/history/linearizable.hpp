#pragma once
// Linearizability checker in the style of Knossos and Porcupine. A history is linearizable if each operation
// can take effect atomically between its call and its return (Herlihy and Wing 1990).

#include "troupe/testkit/check/history/history.hpp"

#include <chrono>
#include <functional>

namespace troupe::history {

/// Checking linearizability is NP-complete. Typical histories take microseconds per operation, but some small
/// ones are intractable.
struct check_limits {
  /// For the whole check. If it interrupts a search, the verdict is unknown.
  std::chrono::nanoseconds time = std::chrono::seconds(10);
  /// For the configuration cache of one key; at most 64 GiB. Other memory use depends only on the number of
  /// operations.
  std::size_t memory_bytes = std::size_t{256} << 20U;
  /// Monotonic clock with an arbitrary epoch. Defaults to steady_clock.
  std::function<std::chrono::nanoseconds()> now;
};

enum class verdict { linearizable, not_linearizable, unknown };

/// Returns "linearizable", "not linearizable" or "unknown".
std::string_view to_string(verdict value);

/// Evidence that a history is not linearizable.
struct counterexample {
  std::string key;
  /// A minimal set of operations on `key` that has no linearization, whichever other operations took effect.
  /// Sorted by call time.
  operations conflict;
  /// Index in `conflict` of the operation with the illegal result. The history before its return is
  /// linearizable.
  std::size_t offending_index = 0;
  /// Other writes of the value that the offending operation observed, including failed ones. Sorted by call
  /// time.
  operations matching_writes;
  /// Results that would have been legal instead. Not exhaustive.
  std::vector<std::string> legal_values;
  /// If true, `conflict` may not be minimal.
  bool limit_reached = false;
  std::string message; ///< one or more lines, without a trailing newline
};

struct check_result {
  history::verdict verdict = history::verdict::linearizable;
  /// For the first key that is not linearizable.
  std::optional<history::counterexample> counterexample;
  /// If the verdict is unknown: names the key and the limit that was reached.
  std::string unknown_reason;
  bool is_out_of_memory = false;    ///< that limit is the one on memory
  std::size_t keys = 0;             ///< number of distinct keys
  std::uint64_t configurations = 0; ///< number explored; a measure of cost
};

/// Checks each key separately, which suffices because linearizability is local (Herlihy and Wing 1990,
/// theorem 1). Deterministic unless the time limit is reached. Throws std::invalid_argument if a completed
/// operation returns before its call.
check_result check(const operations& history, const check_limits& limits = {});

} // namespace troupe::history
