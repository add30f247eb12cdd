#include "testkit/check/transactions/internal.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::transactions {

namespace {

/// The state of a list implied by the transaction's earlier micro-operations.
struct known_list {
  const micro_op* read = nullptr; ///< the last read
  std::vector<symbol> appended;   ///< since that read
};

bool is_consistent(const known_list& known, const std::vector<symbol>& read) {
  const auto& suffix = known.appended;
  if (read.size() < suffix.size() || !std::equal(suffix.rbegin(), suffix.rend(), read.rbegin()))
    return false;
  if (known.read == nullptr)
    return true;
  const auto& prefix = known.read->elements;
  return read.size() == prefix.size() + suffix.size() &&
         std::equal(prefix.begin(), prefix.end(), read.begin());
}

void check_transaction(const list_append_history& history, std::size_t txn, anomaly_collector& anomalies) {
  std::unordered_map<symbol, known_list> lists;
  for (const auto& op : history.transactions[txn].ops) {
    auto& known = lists[op.key];
    if (op.is_append()) {
      const auto element = op.elements.front();
      if (known.read != nullptr &&
          std::count(known.read->elements.begin(), known.read->elements.end(), element))
        anomalies.report("internal", {txn}, [&] {
          return fmt::format("T1 read {} before it appended {}",
                             format_list(history, op.key, known.read->elements),
                             printable(history.elements.text(element)));
        });
      known.appended.push_back(element);
      continue;
    }
    if (!is_consistent(known, op.elements))
      anomalies.report("internal", {txn}, [&] {
        return fmt::format("T1 read {}, which contradicts its own earlier reads and appends",
                           format_list(history, op.key, op.elements));
      });
    known = {&op, {}};
  }
}

} // namespace

void check_internal_consistency(const list_append_history& history, anomaly_collector& anomalies) {
  for (std::size_t txn = 0; txn < history.transactions.size(); ++txn)
    if (history.transactions[txn].completion == history::completion::ok)
      check_transaction(history, txn, anomalies);
}

} // namespace troupe::transactions
