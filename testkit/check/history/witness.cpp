#include "testkit/check/history/witness.hpp"

#include "testkit/check/history/describe.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <functional>
#include <limits>
#include <map>
#include <queue>
#include <string_view>
#include <unordered_map>

namespace troupe::history {

namespace {

constexpr auto never_returns = std::numeric_limits<std::int64_t>::max();

struct key_operations {
  std::vector<const operation*> writes; ///< in witness order
  std::vector<const operation*> reads;
};

std::optional<std::string> find_violation_of_key(key_operations& key_ops) {
  const auto count = key_ops.writes.size();
  // Position i is the state after i writes. latest_call[i] is the latest call among those writes.
  std::unordered_map<std::string, std::vector<std::size_t>> positions_by_value;
  std::vector<std::int64_t> latest_call(count + 1, std::numeric_limits<std::int64_t>::min());
  // The earliest return among the writes after position i.
  std::vector<std::int64_t> earliest_return(count + 1, never_returns);
  std::string value;
  positions_by_value[value].push_back(0);
  for (std::size_t i = 0; i < count; ++i) {
    const auto& write = *key_ops.writes[i];
    latest_call[i + 1] = std::max(latest_call[i], write.call_time);
    if (latest_effect_time(write) < latest_call[i + 1])
      return fmt::format("key {}: {} returned before a write ordered before it was called", write.key,
                         name_of(write));
    auto next = value_after(write, value);
    if (!next)
      return fmt::format("key {}: {} was applied to \"{}\", which contradicts its result", write.key,
                         name_of(write), value);
    value = std::move(*next);
    positions_by_value[value].push_back(i + 1);
  }
  for (std::size_t i = count; i-- > 0;)
    earliest_return[i] = std::min(earliest_return[i + 1], latest_effect_time(*key_ops.writes[i]));

  // Greedily place each read as early as possible, which constrains later reads the least.
  std::sort(key_ops.reads.begin(), key_ops.reads.end(),
            [](const auto* a, const auto* b) { return a->call_time < b->call_time; });
  using placed_read = std::pair<std::int64_t, std::size_t>; // (return time, position)
  std::priority_queue<placed_read, std::vector<placed_read>, std::greater<>> in_flight;
  std::size_t min_position = 0; // lower bound set by reads that have returned
  for (const auto* read : key_ops.reads) {
    for (; !in_flight.empty() && in_flight.top().first < read->call_time; in_flight.pop())
      min_position = std::max(min_position, in_flight.top().second);
    const auto first = static_cast<std::size_t>(
        std::lower_bound(earliest_return.begin(), earliest_return.end(), read->call_time) -
        earliest_return.begin());
    const auto positions = positions_by_value.find(read->result.value_or(""));
    if (positions == positions_by_value.end())
      return fmt::format("key {}: {} read \"{}\", which the key never held", read->key, name_of(*read),
                         read->result.value_or(""));
    const auto pos =
        std::lower_bound(positions->second.begin(), positions->second.end(), std::max(first, min_position));
    if (pos == positions->second.end())
      return fmt::format("key {}: {} read \"{}\", which had already been overwritten", read->key,
                         name_of(*read), read->result.value_or(""));
    if (latest_call[*pos] > read->return_time)
      return fmt::format("key {}: {} read \"{}\" before it was written", read->key, name_of(*read),
                         read->result.value_or(""));
    in_flight.emplace(read->return_time, *pos);
  }
  return std::nullopt;
}

} // namespace

std::optional<std::string> find_order_violation(const operations& history,
                                                const std::vector<std::size_t>& writes) {
  std::map<std::string_view, key_operations> keys;
  std::vector<bool> listed(history.size());
  for (const auto i : writes) {
    listed[i] = true;
    keys[history[i].key].writes.push_back(&history[i]);
  }
  for (std::size_t i = 0; i < history.size(); ++i) {
    const auto& op = history[i];
    if (op.kind == operation_kind::get && op.completion == completion::ok)
      keys[op.key].reads.push_back(&op);
    else if (op.kind != operation_kind::get && op.completion == completion::ok && !listed[i])
      return fmt::format("key {}: {} was acknowledged but never took effect", op.key, name_of(op));
  }
  for (auto& [key, ops] : keys)
    if (auto violation = find_violation_of_key(ops))
      return violation;
  return std::nullopt;
}

} // namespace troupe::history
