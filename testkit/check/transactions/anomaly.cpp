#include "testkit/check/transactions/anomaly.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::transactions {

std::vector<anomaly> anomaly_collector::take() {
  std::vector<anomaly> all;
  for (auto& entry : anomalies_)
    all.push_back(std::move(entry.second));
  anomalies_.clear();
  return all;
}

std::string format_list(const list_append_history& history, symbol key, const std::vector<symbol>& elements) {
  constexpr std::size_t max_shown = 8;
  const auto hidden = elements.size() - std::min(max_shown, elements.size());
  std::vector<std::string> tail;
  if (hidden > 0)
    tail.push_back(fmt::format("({} more)", hidden));
  for (auto n = hidden; n < elements.size(); ++n)
    tail.push_back(printable(history.elements.text(elements[n])));
  return fmt::format("{} = [{}]", printable(history.keys.text(key)), fmt::join(tail, " "));
}

transaction_summary summarize(const list_append_history& history, std::size_t transaction) {
  constexpr std::size_t max_shown = 12;
  const auto& txn = history.transactions[transaction];
  std::vector<std::string> ops;
  for (const auto& op : txn.ops)
    if (ops.size() == max_shown) {
      ops.push_back(fmt::format("and {} more", txn.ops.size() - max_shown));
      break;
    } else if (op.is_append())
      ops.push_back(fmt::format("appends {} to {}", printable(history.elements.text(op.elements.front())),
                                printable(history.keys.text(op.key))));
    else if (txn.completion == history::completion::ok)
      ops.push_back("reads " + format_list(history, op.key, op.elements));
    else
      ops.push_back("reads " + printable(history.keys.text(op.key)));
  return {txn.client, txn.invoked_at, txn.completed_at, fmt::format("{}", fmt::join(ops, ", "))};
}

std::string describe(const anomaly& found) {
  auto text = fmt::format("{}: {}{}\n", found.name, found.description,
                          found.count > 1 ? fmt::format(" ({} times)", found.count) : "");
  for (std::size_t n = 0; n < found.transactions.size(); ++n) {
    const auto& txn = found.transactions[n];
    text +=
        fmt::format("  T{}: process {}, line {} to {}: {}\n", n + 1, printable(txn.client), txn.invoked_at,
                    txn.completed_at == never ? "?" : std::to_string(txn.completed_at), txn.ops);
  }
  for (std::size_t n = 0; n < found.edges.size(); ++n)
    text += fmt::format("  T{} before T{}: {}\n", n + 1, (n + 1) % found.edges.size() + 1, found.edges[n]);
  return text;
}

} // namespace troupe::transactions
