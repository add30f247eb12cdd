#pragma once
// In which order each list grew. Lists only grow, so the longest read shows it, and every other read has to
// be the beginning of that one.

#include "testkit/check/transactions/finding.hpp"

namespace troupe::transactions {

struct appended {
  name element = 0;
  std::size_t writer = 0;       ///< the transaction
  bool is_writers_last = false; ///< whether that transaction appended nothing more to this key
};

struct grown_list {
  std::vector<name> longest; ///< the longest read
  std::size_t reader = 0;    ///< whose it is
  /// What was appended, as `longest` has it: without elements that nobody appended, and each once.
  std::vector<appended> order;
  /// How many of `order` are among the first so many elements of `longest`.
  std::vector<std::size_t> place;
  /// The first append of each transaction that is not in `longest`: it came later, or never. Where nobody
  /// knows, it does no harm: nothing has to come behind a transaction that nobody has seen.
  std::vector<appended> later;

  /// Whether a read is a beginning of the longest one.
  bool begins_with(const std::vector<name>& read) const;
};

/// The list of each key. Notes reads that cannot be: of elements that nobody appended or that are there
/// twice, of aborted appends, and of two different orders.
std::vector<grown_list> grow(const history_of_lists& history, notebook& notes);

} // namespace troupe::transactions
