#pragma once
// Infers the version order of each list. Lists are append-only, so the longest read reveals the order, and
// every other read must be a prefix of it.

#include "testkit/check/transactions/anomaly.hpp"

namespace troupe::transactions {

struct append_record {
  symbol element = 0;
  std::size_t writer = 0;       ///< transaction index
  bool is_final_append = false; ///< whether this is the transaction's last append to the key
};

struct version_order {
  std::vector<symbol> longest_read;
  std::size_t reader = 0; ///< the transaction that performed the longest read
  /// The appends in `longest_read`, without garbage and duplicate elements.
  std::vector<append_record> order;
  /// position[n] is the number of entries of `order` among the first n elements of `longest_read`.
  std::vector<std::size_t> position;
  /// Each transaction's first append that is missing from `longest_read`. It happened later or never.
  /// Including indeterminate transactions is safe: an unobserved one has no outgoing edges.
  std::vector<append_record> unobserved;

  /// Whether `read` is a prefix of `longest_read`.
  bool has_prefix(const std::vector<symbol>& read) const;
};

/// Returns one version order per key. Reports garbage reads, duplicate elements, aborted reads (G1a) and
/// incompatible orders.
std::vector<version_order> infer_version_orders(const list_append_history& history,
                                                anomaly_collector& anomalies);

} // namespace troupe::transactions
