#include "server/tools/lists.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <unordered_map>
#include <unordered_set>

namespace troupe::live {

namespace {

std::string format_time(timestamp time) {
  return fmt::format("{:.3f} s", std::chrono::duration<double>(time).count());
}

std::string format_operation(const append& append_op) {
  return fmt::format("{} to {}: {}: append {} to {}{}", format_time(append_op.call_time),
                     format_time(append_op.return_time), append_op.server, append_op.element, append_op.list,
                     append_op.outcome == outcome::ok ? ", acknowledged" : ", not acknowledged");
}

std::string format_operation(const read& read_op) {
  constexpr std::size_t max_shown = 5;
  const auto from = read_op.elements.size() - std::min(max_shown, read_op.elements.size());
  std::string tail;
  for (auto n = from; n < read_op.elements.size(); ++n)
    (tail += ' ') += read_op.elements[n];
  return fmt::format("{} to {}: {}: read of {} returned {} elements, ending with{}",
                     format_time(read_op.call_time), format_time(read_op.return_time), read_op.server,
                     read_op.list, read_op.elements.size(), tail.empty() ? " none" : tail);
}

/// Counts each kind of anomaly and keeps its first example.
class anomaly_collector {
 public:
  template <class... Lines>
  void report(std::string_view description, const Lines&... ops) {
    auto& entry = anomalies_[std::string(description)];
    if (entry.count++ == 0)
      entry.example = {format_operation(ops)...};
  }
  std::vector<anomaly> take() {
    std::vector<anomaly> all;
    for (auto& [description, entry] : anomalies_) {
      entry.description = description;
      all.push_back(std::move(entry));
    }
    return all;
  }

 private:
  std::map<std::string, anomaly> anomalies_;
};

struct list_history {
  std::vector<const append*> appends;
  std::vector<const read*> reads;
  const read* final_read = nullptr;
};

void check_final_read(const list_history& history, anomaly_collector& anomalies) {
  std::unordered_map<std::string_view, int> occurrences;
  for (const auto& element : history.final_read->elements)
    ++occurrences[element];
  for (const auto* append_op : history.appends) {
    const auto count = occurrences[append_op->element];
    if (count == 0 && append_op->outcome == outcome::ok)
      anomalies.report("lost write", *append_op, *history.final_read);
    if (count > 1)
      anomalies.report("duplicate write", *append_op, *history.final_read);
    if (count > 0 && append_op->outcome == outcome::failed)
      anomalies.report("failed write took effect", *append_op, *history.final_read);
  }
}

/// The time from which an element must be visible: its acknowledgement or its first read.
struct visibility {
  timestamp since;
  std::string_view element;
  const append* by_append = nullptr;
  const read* by_read = nullptr;
};

void check_stale_reads(const list_history& history, anomaly_collector& anomalies) {
  std::unordered_map<std::string_view, visibility> visible;
  const auto add = [&](const visibility& entry) {
    const auto [known, is_new] = visible.try_emplace(entry.element, entry);
    if (!is_new && entry.since < known->second.since)
      known->second = entry;
  };
  for (const auto* append_op : history.appends)
    if (append_op->outcome == outcome::ok)
      add({append_op->return_time, append_op->element, append_op, nullptr});
  for (const auto* read_op : history.reads)
    for (const auto& element : read_op->elements)
      add({read_op->return_time, element, nullptr, read_op});
  for (const auto* read_op : history.reads) {
    const std::unordered_set<std::string_view> present(read_op->elements.begin(), read_op->elements.end());
    const visibility* missing = nullptr;
    for (const auto& [element, entry] : visible)
      if (entry.since < read_op->call_time && !present.contains(element) &&
          (missing == nullptr || entry.since < missing->since))
        missing = &entry;
    if (missing == nullptr)
      continue;
    constexpr std::string_view stale = "stale read";
    missing->by_append != nullptr ? anomalies.report(stale, *missing->by_append, *read_op)
                                  : anomalies.report(stale, *missing->by_read, *read_op);
  }
}

} // namespace

std::vector<anomaly> check_appends(const std::vector<append>& appends, const std::vector<read>& reads,
                                   const std::vector<read>& final_reads) {
  std::map<std::string_view, list_history> lists;
  for (const auto& append_op : appends)
    lists[append_op.list].appends.push_back(&append_op);
  for (const auto& read_op : reads)
    lists[read_op.list].reads.push_back(&read_op);
  for (const auto& read_op : final_reads)
    lists[read_op.list].final_read = &read_op;
  anomaly_collector anomalies;
  for (const auto& [name, history] : lists) {
    if (history.final_read != nullptr)
      check_final_read(history, anomalies);
    check_stale_reads(history, anomalies);
  }
  return anomalies.take();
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

} // namespace troupe::live
