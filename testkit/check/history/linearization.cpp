#include "testkit/check/history/linearization.hpp"

#include "testkit/check/history/counterexample.hpp"
#include "testkit/check/history/search.hpp"
#include "testkit/check/history/witness.hpp"

#include <algorithm>
#include <limits>
#include <optional>
#include <unordered_map>

namespace troupe::history {

namespace {

using history_indices = std::vector<std::size_t>;

/// Applies `order` to the model, stopping at the first illegal operation.
std::vector<ordered_operation> replay_order(const operations& history, const history_indices& order) {
  std::vector<ordered_operation> applied;
  std::string state;
  auto latest_call = std::numeric_limits<std::int64_t>::min();
  for (const auto pos : order) {
    const auto& op = history[pos];
    auto next = value_after(op, state);
    if (!next || latest_effect_time(op) < latest_call)
      break;
    latest_call = std::max(latest_call, op.call_time);
    state = std::move(*next);
    applied.push_back({pos, state});
  }
  return applied;
}

class key_linearizer {
 public:
  key_linearizer(const operations& history, const history_indices& indices) : indices_(indices) {
    for (const auto pos : indices)
      ops_.push_back({&history[pos], check_mode::as_recorded});
  }

  /// Returns a complete or partial linearization as history indices.
  history_indices search_order(budget& search_budget, verdict& result) {
    key_history steps(ops_);
    search searcher(steps, search_budget);
    switch (searcher.run()) {
    case search_result::linearizable:
      result = verdict::linearizable;
      return to_history_indices(searcher);
    case search_result::not_linearizable:
      result = verdict::not_linearizable;
      return partial_linearization(steps, searcher.furthest(), search_budget);
    case search_result::out_of_time:
    case search_result::out_of_memory:
      break;
    }
    result = verdict::unknown;
    return {};
  }

 private:
  /// Linearizes the operations that returned before the offender, treating later ones as pending.
  history_indices partial_linearization(const key_history& steps, std::uint32_t furthest,
                                        budget& search_budget) {
    const auto found = find_counterexample(ops_, steps, furthest, search_budget);
    const auto offender_return = found.conflict[found.offending_index].return_time;
    auto ops = ops_;
    for (auto& entry : ops)
      if (latest_effect_time(*entry.operation) >= offender_return)
        entry.check_mode = check_mode::pending;
    key_history prefix(ops);
    search searcher(prefix, search_budget);
    return searcher.run() == search_result::linearizable ? to_history_indices(searcher) : history_indices{};
  }

  history_indices to_history_indices(const search& searcher) const {
    history_indices order;
    for (const auto local_index : searcher.order())
      order.push_back(indices_[local_index]);
    return order;
  }

  const history_indices& indices_;
  std::vector<search_operation> ops_;
};

/// Fast path. Returns nullopt if the log order is not a linearization.
std::optional<history_indices> linearize_by_log(const operations& history, const history_indices& indices,
                                                const history_indices& log) {
  operations key_ops;
  std::unordered_map<std::size_t, std::size_t> local_indices;
  for (const auto pos : indices) {
    local_indices[pos] = key_ops.size();
    key_ops.push_back(history[pos]);
  }
  history_indices writes;
  for (const auto pos : log)
    writes.push_back(local_indices.at(pos));
  auto order = linearize_with_witness(key_ops, writes);
  if (order)
    for (auto& pos : *order)
      pos = indices[pos];
  return order;
}

/// The search ignores no-ops such as an empty append. Inserts each before the first operation called after it
/// returned.
void insert_no_ops(const operations& history, const history_indices& no_ops, history_indices& order) {
  history_indices by_return = no_ops;
  std::stable_sort(by_return.begin(), by_return.end(),
                   [&](auto a, auto b) { return history[a].return_time < history[b].return_time; });
  history_indices merged;
  auto next = by_return.begin();
  for (const auto pos : order) {
    for (; next != by_return.end() && history[*next].return_time < history[pos].call_time; ++next)
      merged.push_back(*next);
    merged.push_back(pos);
  }
  merged.insert(merged.end(), next, by_return.end());
  order = std::move(merged);
}

/// Adds the operations that the search omitted. Pending ones go last, where they cannot be observed.
void add_missing(const operations& history, const history_indices& indices, history_indices& order) {
  std::vector<std::size_t> known = order;
  std::sort(known.begin(), known.end());
  history_indices no_ops;
  history_indices pending;
  for (const auto pos : indices)
    if (!std::binary_search(known.begin(), known.end(), pos))
      (history[pos].completion == completion::unknown ? pending : no_ops).push_back(pos);
  insert_no_ops(history, no_ops, order);
  order.insert(order.end(), pending.begin(), pending.end());
}

} // namespace

std::vector<key_linearization> find_linearizations(const operations& history,
                                                   const std::vector<std::size_t>& writes_in_log,
                                                   const check_limits& limits) {
  std::vector<key_linearization> keys;
  std::unordered_map<std::string_view, std::size_t> index;
  for (std::size_t pos = 0; pos < history.size(); ++pos) {
    if (history[pos].completion == completion::refused)
      continue;
    const auto [entry, is_new] = index.try_emplace(history[pos].key, keys.size());
    if (is_new)
      keys.push_back({history[pos].key, {}, {}});
    keys[entry->second].operations.push_back(pos);
  }
  std::vector<history_indices> logs(keys.size());
  for (const auto pos : writes_in_log)
    if (const auto entry = index.find(history[pos].key); entry != index.end())
      logs[entry->second].push_back(pos);
  budget search_budget(limits);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    auto& current = keys[i];
    std::stable_sort(current.operations.begin(), current.operations.end(),
                     [&](auto a, auto b) { return history[a].call_time < history[b].call_time; });
    auto order = linearize_by_log(history, current.operations, logs[i]);
    if (order)
      current.verdict = verdict::linearizable;
    else
      order = key_linearizer(history, current.operations).search_order(search_budget, current.verdict);
    if (current.verdict == verdict::linearizable)
      add_missing(history, current.operations, *order);
    current.order = replay_order(history, *order);
    if (current.verdict != verdict::linearizable)
      if (auto logged = replay_order(history, logs[i]); logged.size() > current.order.size())
        current.order = std::move(logged);
  }
  return keys;
}

} // namespace troupe::history
