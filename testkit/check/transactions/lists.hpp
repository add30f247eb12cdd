#pragma once
// Infers the version order of each list. Lists are append-only, so the longest read reveals the order, and
// every other read must be a prefix of it.

#include "testkit/check/transactions/finding.hpp"

namespace troupe::transactions {

struct appended {
  name element = 0;
  std::size_t writer = 0;       ///< transaction index
  bool is_writers_last = false; ///< whether this is the transaction's last append to the key
};

struct grown_list {
  std::vector<name> longest;
  std::size_t reader = 0; ///< the transaction that performed the longest read
  /// The appends in `longest_read`, without garbage and duplicate elements.
  std::vector<appended> order;
  /// position[n] is the number of entries of `order` among the first n elements of `longest_read`.
  std::vector<std::size_t> place;
  /// Each transaction's first append that is missing from `longest_read`. It happened later or never.
  /// Including indeterminate transactions is safe: an unobserved one has no outgoing edges.
  std::vector<appended> later;

  /// Whether `read` is a prefix of `longest_read`.
  bool begins_with(const std::vector<name>& read) const;
};

/// Returns one version order per key. Reports garbage reads, duplicate elements, aborted reads (G1a) and
/// incompatible orders.
std::vector<grown_list> grow(const history_of_lists& history, notebook& notes);

} // namespace troupe::transactions
