#include "testkit/check/history/linearizable.hpp"

#include "protocol/quote.hpp"
#include "testkit/check/history/counterexample.hpp"

#include <fmt/format.h>
#include <stdexcept>
#include <unordered_map>

namespace troupe::history {

namespace {

struct key_partition {
  std::string_view key;
  std::vector<search_operation> ops;
};

/// Keys are in order of first appearance.
std::vector<key_partition> split_by_key(const operations& history) {
  std::vector<key_partition> keys;
  std::unordered_map<std::string_view, std::size_t> index;
  for (const auto& op : history) {
    if (op.completion != completion::unknown && op.return_time < op.call_time)
      throw std::invalid_argument(fmt::format("an operation on key {} returns at {}, before its call at {}",
                                              quote(op.key), op.return_time, op.call_time));
    const auto [entry, inserted] = index.try_emplace(op.key, keys.size());
    if (inserted)
      keys.push_back({op.key, {}});
    keys[entry->second].ops.push_back({&op, check_mode::as_recorded});
  }
  return keys;
}

} // namespace

std::string_view to_string(verdict value) {
  switch (value) {
  case verdict::linearizable:
    return "linearizable";
  case verdict::not_linearizable:
    return "not linearizable";
  case verdict::unknown:
    return "unknown";
  }
  return "";
}

check_result check(const operations& history, const check_limits& limits) {
  check_result result;
  budget search_budget(limits);
  const auto keys = split_by_key(history);
  result.keys = keys.size();
  for (const auto& [key, ops] : keys) {
    key_history steps(ops);
    search searcher(steps, search_budget);
    const auto status = searcher.run();
    if (status == search_result::not_linearizable) {
      result.verdict = verdict::not_linearizable;
      result.unknown_reason.clear();
      result.counterexample = find_counterexample(ops, steps, searcher.furthest(), search_budget);
      break;
    }
    if (status == search_result::linearizable)
      continue;
    result.verdict = verdict::unknown;
    if (!result.unknown_reason.empty())
      continue;
    result.is_out_of_memory = status == search_result::out_of_memory;
    result.unknown_reason =
        fmt::format("key {}: {} limit exceeded", quote(key), result.is_out_of_memory ? "memory" : "time");
  }
  result.configurations = search_budget.configurations();
  return result;
}

} // namespace troupe::history
