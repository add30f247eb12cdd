#pragma once
// Anomalies in list-append histories, and their formatting.

#include "testkit/check/transactions/history.hpp"

#include <initializer_list>
#include <map>

namespace troupe::transactions {

/// A transaction formatted for a report.
struct transaction_summary {
  std::string client;
  timestamp invoked_at = 0;
  timestamp completed_at = never;
  std::string ops; ///< `appends 1 to :x, reads :y = [2]`
};

transaction_summary summarize(const list_append_history& history, std::size_t transaction);

struct anomaly {
  std::string name;        ///< as in Adya and Elle: G0, G1a, lost update, ...
  std::string description; ///< one sentence
  /// The transactions involved. `description` and `edges` refer to them as T1, T2, ...
  std::vector<transaction_summary> transactions;
  std::vector<std::string> edges; ///< cycles only: why each transaction precedes the next
  std::size_t count = 1;          ///< occurrences; the other fields describe the first
};

/// Counts each kind of anomaly and keeps its first occurrence.
class anomaly_collector {
 public:
  explicit anomaly_collector(const list_append_history& history) : history_(history) {}

  /// @param make_description  called only for the first occurrence
  template <class MakeDescription>
  void report(const std::string& kind, std::initializer_list<std::size_t> transactions,
              MakeDescription make_description) {
    auto& found = anomalies_[kind];
    if (!found.name.empty()) {
      ++found.count;
      return;
    }
    found.name = kind;
    found.description = make_description();
    for (const auto txn : transactions)
      found.transactions.push_back(summarize(history_, txn));
  }
  std::vector<anomaly> take();

 private:
  const list_append_history& history_;
  std::map<std::string, anomaly> anomalies_;
};

/// Formats `:x = [1 2]`. Shows only the tail of a long list.
std::string format_list(const list_append_history& history, symbol key, const std::vector<symbol>& elements);

/// Formats a multi-line report that ends with a newline.
std::string describe(const anomaly& found);

} // namespace troupe::transactions
