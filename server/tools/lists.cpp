#include "server/tools/lists.hpp"

#include "testkit/check/transactions/check.hpp"
#include "testkit/check/transactions/read.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <sstream>
#include <unordered_set>

namespace troupe::tools {

namespace {

/// A server may return anything, and the history must stay readable.
std::string_view number_or_garbage(std::string_view element) {
  return !element.empty() && element.find_first_not_of("0123456789") == element.npos ? element : ":garbage";
}

std::string to_edn(const micro_op& op, bool has_result) {
  if (op.is_append)
    return fmt::format("[:append {} {}]", op.list, op.elements.front());
  std::vector<std::string_view> elements;
  for (const auto& element : op.elements)
    elements.push_back(number_or_garbage(element));
  return has_result ? fmt::format("[:r {} [{}]]", op.list, fmt::join(elements, " "))
                    : fmt::format("[:r {} nil]", op.list);
}

/// The checker proves a violation with a single cycle. This counts the operations that it has affected.
/// @param completed  the successful operations on one string, in the order of their invocations
void count_missing_elements(const std::vector<transactions::transaction>& all,
                            const std::vector<std::size_t>& completed,
                            transactions::anomaly_collector& anomalies) {
  std::map<transactions::symbol, std::size_t> revealed_by; // the first to acknowledge or return the element
  for (const auto txn : completed)
    for (const auto element : all[txn].ops.front().elements)
      if (auto& first = revealed_by.try_emplace(element, txn).first->second;
          all[txn].completed_at < all[first].completed_at)
        first = txn;
  const auto no_description = [] { return std::string(); };
  for (const auto reader : completed) {
    const auto& op = all[reader].ops.front();
    if (op.is_append())
      continue;
    const std::unordered_set present(op.elements.begin(), op.elements.end());
    if (reader == completed.back()) {
      for (const auto txn : completed)
        if (const auto& write = all[txn].ops.front();
            write.is_append() && !present.contains(write.elements.front()))
          anomalies.report("lost write", {txn, reader}, no_description);
      return;
    }
    for (const auto& [element, txn] : revealed_by)
      if (all[txn].completed_at < all[reader].invoked_at && !present.contains(element)) {
        anomalies.report("stale read", {txn, reader}, no_description);
        break;
      }
  }
}

std::vector<transactions::anomaly> count_missing_elements(const transactions::list_append_history& parsed) {
  std::map<transactions::symbol, std::vector<std::size_t>> by_string;
  for (std::size_t n = 0; n < parsed.transactions.size(); ++n)
    if (const auto& txn = parsed.transactions[n];
        txn.completion == history::completion::ok && parsed.keys.text(txn.ops.front().key).starts_with('"'))
      by_string[txn.ops.front().key].push_back(n);
  transactions::anomaly_collector anomalies(parsed);
  for (const auto& [key, completed] : by_string)
    count_missing_elements(parsed.transactions, completed, anomalies);
  return anomalies.take();
}

} // namespace

timestamp list_history::now() const {
  return std::chrono::duration_cast<timestamp>(std::chrono::steady_clock::now() - start_time_);
}

std::size_t list_history::add_line(const invocation& call, std::string_view type) {
  std::vector<std::string> ops;
  for (const auto& op : call.ops)
    ops.push_back(to_edn(op, type == ":ok"));
  const std::lock_guard lock(mutex_);
  text_ += fmt::format("{{:process {}, :type {}, :f :txn, :value [{}]}}\n", call.process, type,
                       fmt::join(ops, " "));
  origins_.emplace_back();
  return origins_.size() - 1;
}

list_history::invocation list_history::invoke(int process, std::vector<micro_op> ops) {
  invocation call{.process = process, .ops = std::move(ops), .time = now()};
  call.line = add_line(call, ":invoke");
  return call;
}

void list_history::complete(const invocation& call, outcome status, const std::string& server) {
  using seconds = std::chrono::duration<double>;
  add_line(call, status == outcome::ok ? ":ok" : status == outcome::failed ? ":fail" : ":info");
  const std::lock_guard lock(mutex_);
  origins_[call.line] =
      fmt::format("{:.3f} s to {:.3f} s: {}: ", seconds(call.time).count(), seconds(now()).count(), server);
}

std::vector<anomaly> list_history::check() const {
  const auto parsed = transactions::read(text_);
  std::vector<anomaly> all;
  const auto add = [&](std::string heading, transactions::anomaly found) {
    for (auto& txn : found.transactions)
      txn.ops.insert(0, origins_[txn.invoked_at]);
    all.push_back({std::move(heading), found.count, {}});
    std::istringstream lines(describe(found));
    std::string line;
    for (std::getline(lines, line); std::getline(lines, line);) // the first line would repeat the heading
      all.back().example.push_back(line);
  };
  for (const auto& found : count_missing_elements(parsed))
    add(found.name, found);
  for (const auto& found : transactions::check(parsed).anomalies)
    add(fmt::format("transactions are not strictly serializable, {}: {}", found.name, found.description),
        found);
  return all;
}

std::vector<anomaly> check_counter(std::size_t acknowledged, std::size_t unknown, long long final_value) {
  const auto min_count = static_cast<long long>(acknowledged);
  const auto max_count = min_count + static_cast<long long>(unknown);
  const auto example = fmt::format("{} increments acknowledged, {} indeterminate, final value {}",
                                   acknowledged, unknown, final_value);
  if (final_value < min_count)
    return {{"lost increment", static_cast<std::size_t>(min_count - final_value), {example}}};
  if (final_value > max_count)
    return {{"duplicate increment", static_cast<std::size_t>(final_value - max_count), {example}}};
  return {};
}

} // namespace troupe::tools
