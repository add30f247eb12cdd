#pragma once
// Computes explicit linearizations, or partial ones as in Porcupine, for visualization.

#include "testkit/check/history/linearizable.hpp"

#include <string>
#include <vector>

namespace troupe::history {

/// An operation and the value of its key after it.
struct ordered_operation {
  std::size_t operation = 0; ///< index in the history
  std::string value;
};

struct key_linearization {
  std::string key;
  std::vector<std::size_t> operations; ///< history indices, sorted by call time
  /// A sequential order consistent with the results and with real time. If the history is linearizable, it
  /// contains all operations, with unobserved pending ones last.
  std::vector<ordered_operation> order;
  history::verdict verdict = history::verdict::linearizable; ///< unknown if a limit was reached
};

/// Finds a linearization for each key, in order of first appearance. Tries the log order first, then
/// searches. If there is none or a limit is reached, returns the longest partial linearization found.
/// @param writes_in_log  history indices of the writes in commit order; may be empty
std::vector<key_linearization> find_linearizations(const operations& history,
                                                   const std::vector<std::size_t>& writes_in_log,
                                                   const check_limits& limits = {});

} // namespace troupe::history
