#pragma once
// Anomalies in list-append histories, and their formatting.

#include "testkit/check/transactions/history.hpp"

#include <initializer_list>
#include <map>

namespace troupe::transactions {

/// A transaction formatted for a report.
struct witness {
  std::string client;
  moment begun = 0;
  moment ended = never;
  std::string steps; ///< `appends 1 to :x, reads :y = [2]`
};

witness witness_of(const history_of_lists& history, std::size_t transaction);

struct finding {
  std::string name; ///< as in Adya and Elle: G0, G1a, lost update, ...
  std::string what; ///< one sentence
  /// The transactions involved, which the texts call T1, T2, ...
  std::vector<witness> transactions;
  std::vector<std::string> why; ///< cycles only: why each transaction precedes the next
  std::size_t count = 1;        ///< occurrences; the other fields describe the first
};

/// Counts each kind of anomaly and keeps its first occurrence.
class notebook {
 public:
  explicit notebook(const history_of_lists& history) : history_(history) {}

  /// @param make_description  called only for the first occurrence
  template <class Say>
  void note(const std::string& rule, std::initializer_list<std::size_t> transactions, Say say) {
    auto& f = findings_[rule];
    if (!f.name.empty()) {
      ++f.count;
      return;
    }
    f.name = rule;
    f.what = say();
    for (const auto t : transactions)
      f.transactions.push_back(witness_of(history_, t));
  }
  std::vector<finding> take();

 private:
  const history_of_lists& history_;
  std::map<std::string, finding> findings_;
};

/// Formats `:x = [1 2]`. Shows only the tail of a long list.
std::string told(const history_of_lists& history, name key, const std::vector<name>& elements);

/// Formats a multi-line report that ends with a newline.
std::string describe(const finding& f);

} // namespace troupe::transactions
