#include "testkit/check/history/key_history.hpp"

#include <algorithm>
#include <set>
#include <unordered_map>

namespace troupe::history {

namespace {

bool is_append(const search_operation& entry) {
  return entry.check_mode != check_mode::excluded && entry.operation->kind == operation_kind::append;
}

/// Whether the operation's result constrains the search.
bool has_result(const search_operation& entry) {
  return entry.check_mode == check_mode::as_recorded && entry.operation->completion == completion::ok;
}

bool is_pending(const search_operation& entry) {
  return entry.check_mode == check_mode::pending || entry.operation->completion == completion::unknown;
}

/// The search can ignore operations that neither observe nor change the value.
bool is_relevant(const search_operation& entry) {
  const auto& op = *entry.operation;
  if (entry.check_mode == check_mode::excluded || op.completion == completion::refused)
    return false;
  const bool without_effect = op.kind == operation_kind::get ||
                              (op.completion == completion::ok && !op.applied) ||
                              (op.kind == operation_kind::append && op.value.empty()) ||
                              (op.kind == operation_kind::cas && op.value == op.expected);
  if (!without_effect)
    return true;
  return has_result(entry) && (op.kind == operation_kind::cas || op.result.has_value());
}

/// All values that some operation compares the register with.
std::vector<std::string_view> observed_values(std::span<const search_operation> ops) {
  std::vector<std::string_view> values;
  for (const auto& entry : ops) {
    if (!is_relevant(entry))
      continue;
    if (has_result(entry) && entry.operation->result)
      values.push_back(*entry.operation->result);
    if (entry.operation->kind == operation_kind::cas)
      values.push_back(entry.operation->expected);
  }
  return values;
}

/// Maps each appended suffix to the observed values that contain it.
struct suffix_index {
  std::unordered_map<std::string_view, std::vector<std::uint32_t>> found;
  bool complete = true; ///< false if the lookup limit was reached
};

suffix_index index_suffixes(std::span<const search_operation> ops, const value_space& values) {
  suffix_index uses;
  std::set<std::size_t> lengths;
  for (const auto& entry : ops)
    if (is_append(entry) && !entry.operation->value.empty() &&
        uses.found.try_emplace(entry.operation->value).second)
      lengths.insert(entry.operation->value.size());
  std::size_t lookups_left = 100'000;
  for (auto i = values.observed_count();
       i-- > 0 && !lengths.empty();) // backwards: values before their prefixes
    for (std::size_t offset = 0; offset < values.observed(i).size(); ++offset)
      for (const auto length : lengths) {
        if (offset + length > values.observed(i).size())
          break;
        if (lookups_left-- == 0) {
          uses.complete = false;
          return uses;
        }
        const auto suffix = uses.found.find(values.observed(i).substr(offset, length));
        if (suffix != uses.found.end() && (suffix->second.empty() || suffix->second.back() != i))
          suffix->second.push_back(static_cast<std::uint32_t>(i));
      }
  return uses;
}

class step_builder {
 public:
  step_builder(key_history& target, std::span<const search_operation> ops)
      : target_(target), uses_(index_suffixes(ops, target.values)) {}

  void add(std::uint32_t index, const search_operation& entry) {
    auto result = make(entry);
    result.operation = index;
    result.required = entry.check_mode == check_mode::as_recorded && !is_pending(entry);
    if (result.is_write())
      result.effect = std::uint64_t{static_cast<std::uint8_t>(result.kind)} << 60U |
                      std::uint64_t{result.expected} << 30U |
                      (result.kind == step_kind::append ? result.suffix : result.written);
    target_.has_mismatch = target_.has_mismatch || result.kind == step_kind::mismatch;
    (is_pending(entry) ? target_.pending_steps : target_.steps).push_back(result);
  }

 private:
  step make(const search_operation& entry) {
    const auto& op = *entry.operation;
    if (has_result(entry) && !op.applied)
      return make_not_applied(op);
    switch (op.kind) {
    case operation_kind::get:
      return make_comparison(step_kind::read, *op.result);
    case operation_kind::put:
      return make_set(op.value);
    case operation_kind::erase:
      return make_set("");
    case operation_kind::append:
      return make_append(op.value);
    case operation_kind::cas: {
      auto result = make_comparison(op.value == op.expected ? step_kind::read : step_kind::cas, op.expected);
      result.written = target_.values.find(op.value);
      return result;
    }
    }
    return {};
  }

  step make_not_applied(const operation& op) {
    if (!op.result)
      return make_comparison(step_kind::mismatch, op.expected);
    auto result = make_comparison(step_kind::read, *op.result);
    if (op.kind == operation_kind::cas && *op.result == op.expected)
      result.expected = step::unmatchable; // contradiction: the cas matched but was not applied
    return result;
  }

  step make_comparison(step_kind kind, std::string_view value) {
    step result;
    result.kind = kind;
    result.expected = target_.values.find(value);
    return result;
  }

  step make_set(std::string_view value) {
    step result;
    result.kind = step_kind::set;
    result.written = target_.values.find(value);
    return result;
  }

  step make_append(std::string_view suffix) {
    step result;
    const auto& uses = uses_.found[suffix];
    if (uses.empty() && uses_.complete && !suffix.empty()) {
      result.kind = step_kind::set; // no observed value contains this suffix
      result.written = value_space::unobservable;
      return result;
    }
    result.kind = step_kind::append;
    const auto [entry, inserted] =
        suffix_ids_.try_emplace(suffix, static_cast<std::uint32_t>(target_.suffixes.size()));
    if (inserted) {
      target_.suffixes.push_back(suffix);
      target_.suffix_usage.push_back(uses);
    }
    result.suffix = entry->second;
    return result;
  }

  key_history& target_;
  suffix_index uses_;
  std::unordered_map<std::string_view, std::uint32_t> suffix_ids_;
};

/// At equal times, calls sort before returns, which makes the operations concurrent.
struct event {
  std::int64_t time;
  bool is_return;
  std::uint32_t step;
};

bool by_time(const event& a, const event& b) {
  return a.time != b.time ? a.time < b.time : a.is_return < b.is_return;
}

std::vector<event> sorted_events(const key_history& history, std::span<const search_operation> ops) {
  std::vector<event> events;
  events.reserve(2 * history.steps.size());
  for (std::uint32_t i = 0; i < history.steps.size(); ++i) {
    const auto& op = *ops[history.steps[i].operation].operation;
    events.push_back({op.call_time, false, i});
    events.push_back({op.return_time, true, i});
  }
  std::stable_sort(events.begin(), events.end(), by_time);
  return events;
}

void sort_by_call(std::vector<step>& steps, std::span<const search_operation> ops) {
  std::stable_sort(steps.begin(), steps.end(), [&](const step& a, const step& b) {
    return ops[a.operation].operation->call_time < ops[b.operation].operation->call_time;
  });
}

/// Gives overlapping steps distinct slots. Slots are reused, so there is usually one per client.
void number_events(key_history& history, const std::vector<event>& events) {
  std::vector<std::uint32_t> free_slots;
  for (const auto& current_event : events) {
    auto& current = history.steps[current_event.step];
    const auto pos = static_cast<std::uint32_t>(history.events.size());
    history.events.push_back(2 * current_event.step + (current_event.is_return ? 1U : 0U));
    if (current_event.is_return) {
      current.return_pos = pos;
      free_slots.push_back(current.slot);
      continue;
    }
    current.call_pos = pos;
    if (free_slots.empty()) {
      current.slot = history.slot_count++;
    } else {
      current.slot = free_slots.back();
      free_slots.pop_back();
    }
  }
}

/// Assigns event positions to pending steps. Drops those called after the last return, which no operation can
/// observe.
void position_pending_steps(key_history& history, const std::vector<event>& events,
                            std::span<const search_operation> ops) {
  std::size_t pos = 0;
  std::size_t kept = 0;
  for (auto& current : history.pending_steps) {
    const event call{ops[current.operation].operation->call_time, false, 0};
    while (pos < events.size() && by_time(events[pos], call))
      ++pos;
    if (pos == events.size())
      break;
    current.call_pos = static_cast<std::uint32_t>(pos);
    ++kept;
  }
  history.pending_steps.resize(kept);
}

} // namespace

key_history::key_history(std::span<const search_operation> ops)
    : values(observed_values(ops), std::any_of(ops.begin(), ops.end(), is_append)), initial(values.find("")) {
  step_builder builder(*this, ops);
  for (std::uint32_t i = 0; i < ops.size(); ++i)
    if (is_relevant(ops[i]))
      builder.add(i, ops[i]);
  sort_by_call(steps, ops);
  sort_by_call(pending_steps, ops);
  const auto sorted = sorted_events(*this, ops);
  number_events(*this, sorted);
  position_pending_steps(*this, sorted, ops);
}

} // namespace troupe::history
