#include "testkit/check/history/search.hpp"

#include <algorithm>

namespace troupe::history {

namespace {

std::size_t words_for(std::size_t bits) { return (bits + 63) / 64; }

} // namespace

search::search(key_history& history, budget& search_budget)
    : history_(history), budget_(search_budget), head_(static_cast<std::uint32_t>(history.events.size())),
      slot_words_(words_for(history.slot_count)), pending_words_(words_for(history.pending_steps.size())),
      list_(history.events.size() + 1), configuration_(1 + slot_words_ + pending_words_),
      visited_(1 + slot_words_, pending_words_), lookahead_(history), value_(history.initial) {
  for (std::uint32_t pos = 0; pos <= head_; ++pos)
    list_[pos] = {pos == 0 ? head_ : pos - 1, pos == head_ ? 0 : pos + 1};
}

search_result search::run() {
  propagate();
  if (!lookahead_.is_feasible(value_))
    return search_result::not_linearizable;
  while (!is_complete()) {
    if (mark_visited())
      choices_.push_back({linearized_.size(), value_, frontier_, 0, 0, mismatch_enabled()});
    switch (budget_.reached(visited_.memory_bytes())) {
    case limit::time:
      return search_result::out_of_time;
    case limit::memory:
      return search_result::out_of_memory;
    case limit::none:
      break;
    }
    for (;;) {
      if (choices_.empty())
        return search_result::not_linearizable;
      auto& point = choices_.back();
      backtrack(point.depth);
      value_ = point.value;
      if (advance(point))
        break;
      choices_.pop_back();
    }
    propagate();
  }
  return search_result::linearizable;
}

/// Whether an enabled step satisfies `condition`. Ignores pending steps.
template <class Condition>
bool search::any_enabled(Condition condition) const {
  for (auto pos = list_[head_].next; pos != frontier_; pos = list_[pos].next)
    if (condition(history_.steps[history_.events[pos] / 2]))
      return true;
  return false;
}

std::vector<std::uint32_t> search::order() const {
  std::vector<std::uint32_t> indices;
  for (const auto index : linearized_)
    indices.push_back((index & pending_flag) != 0 ? history_.pending_steps[index & ~pending_flag].operation
                                                  : history_.steps[index].operation);
  return indices;
}

/// Linearizes all steps that need no branching (rules 1 and 6) and updates the frontier.
void search::propagate() {
  do
    linearize_reads();
  while (linearize_forced_set());
  if (!is_complete())
    furthest_ = std::max(furthest_, frontier_);
}

/// Linearizes all enabled read-only steps that are legal (rule 1 in search.hpp).
void search::linearize_reads() {
  auto pos = list_[head_].next;
  for (; pos != head_; pos = list_[pos].next) {
    const auto event = history_.events[pos];
    if (event % 2 == 1)
      break;
    if (const auto& candidate = history_.steps[event / 2];
        !candidate.is_write() && candidate.is_legal(value_))
      linearize(event / 2); // also unlinks its return, which can advance the frontier
  }
  frontier_ = pos;
}

/// Applies rule 6 once. Returns false if no step qualifies.
bool search::linearize_forced_set() {
  if (is_complete() || !is_dead(value_))
    return false;
  value_ = value_space::unobservable; // normalize, so that dead values share cache entries
  for (auto pos = list_[head_].next; pos != frontier_; pos = list_[pos].next) {
    const auto index = history_.events[pos] / 2;
    const auto& candidate = history_.steps[index];
    if (candidate.kind == step_kind::set &&
        lookahead_.observer_count(candidate.written) == count_enabled_reads(candidate.written)) {
      value_ = candidate.written;
      linearize(index);
      return true;
    }
  }
  return false;
}

std::int32_t search::count_enabled_reads(value_id value) const {
  std::int32_t count = 0;
  for (auto pos = list_[head_].next; pos != frontier_; pos = list_[pos].next) {
    const auto& candidate = history_.steps[history_.events[pos] / 2];
    if (candidate.kind == step_kind::read && candidate.expected == value)
      ++count;
  }
  return count;
}

/// Collects the enabled steps that return after `cursor`, sorted by return.
void search::find_alternatives(std::uint32_t cursor) {
  alternatives_.clear();
  for (auto pos = list_[head_].next; pos != frontier_; pos = list_[pos].next)
    if (const auto return_pos = history_.steps[history_.events[pos] / 2].return_pos; return_pos > cursor)
      alternatives_.emplace_back(return_pos, pos);
  std::sort(alternatives_.begin(), alternatives_.end());
}

/// Applies the next alternative. Returns false if none is left.
bool search::advance(choice_point& point) {
  frontier_ = point.frontier;
  if (point.cursor != head_) {
    find_alternatives(point.cursor);
    alternatives_.emplace_back(head_, frontier_);
    for (const auto& [return_pos, pos] : alternatives_) {
      point.cursor = return_pos;
      if (try_event(pos))
        return true;
    }
  }
  while (point.next_pending < history_.pending_steps.size() &&
         history_.pending_steps[point.next_pending].call_pos <= frontier_)
    if (try_pending(point.next_pending++, point.mismatch_enabled))
      return true;
  return false;
}

/// For a call, tries to linearize the step. For the return at the frontier, tries to skip it.
bool search::try_event(std::uint32_t pos) {
  const auto index = history_.events[pos] / 2;
  const auto& candidate = history_.steps[index];
  if (history_.events[pos] % 2 == 1) {
    if (candidate.required || lookahead_.is_dead_end_if_skipped(candidate, value_))
      return false;
    linearize(index);
    return true;
  }
  if (!candidate.is_write() || !candidate.is_legal(value_) || has_earlier_equivalent(candidate))
    return false;
  const auto written = next_value(candidate);
  if (lookahead_.is_dead_end(candidate, value_, written))
    return false;
  value_ = written;
  linearize(index);
  return true;
}

bool search::try_pending(std::uint32_t index, bool needs_change) {
  const auto& candidate = history_.pending_steps[index];
  if (is_linearized(index) || !candidate.is_legal(value_))
    return false;
  const auto written = next_value(candidate);
  if (written == value_ || lookahead_.is_dead_end(candidate, value_, written) || has_equivalent(index))
    return false;
  const bool is_observed =
      (history_.has_mismatch && history_.values.has_appends()) || lookahead_.observer_count(written) > 0;
  if (!needs_change && (!is_observed || !has_dependent(index, written)))
    return false;
  value_ = written;
  linearize(index | pending_flag);
  return true;
}

void search::linearize(std::uint32_t index) {
  linearized_.push_back(index);
  lookahead_.remove(step_of(index));
  if ((index & pending_flag) != 0) {
    const auto pending_index = index & ~pending_flag;
    pending_bits()[pending_index / 64] |= std::uint64_t{1} << pending_index % 64U;
    return;
  }
  const auto& candidate = history_.steps[index];
  configuration_[1 + candidate.slot / 64] ^= std::uint64_t{1} << candidate.slot % 64U;
  unlink(candidate.return_pos); // first, so that the call's forward link stays valid for iteration
  unlink(candidate.call_pos);
}

/// Undoes steps in reverse order until `count` remain linearized.
void search::backtrack(std::size_t count) {
  for (; linearized_.size() > count; linearized_.pop_back()) {
    const auto index = linearized_.back();
    lookahead_.add(step_of(index));
    if ((index & pending_flag) != 0) {
      const auto pending_index = index & ~pending_flag;
      pending_bits()[pending_index / 64] &= ~(std::uint64_t{1} << pending_index % 64U);
      continue;
    }
    const auto& candidate = history_.steps[index];
    configuration_[1 + candidate.slot / 64] ^= std::uint64_t{1} << candidate.slot % 64U;
    relink(candidate.call_pos);
    relink(candidate.return_pos);
  }
}

bool search::mark_visited() {
  configuration_[0] = std::uint64_t{frontier_} << 32U | value_;
  return visited_.insert(configuration_);
}

void search::unlink(std::uint32_t pos) {
  const auto [prev, next] = list_[pos];
  list_[prev].next = next;
  list_[next].prev = prev;
}

void search::relink(std::uint32_t pos) {
  const auto [prev, next] = list_[pos];
  list_[prev].next = pos;
  list_[next].prev = pos;
}

value_id search::next_value(const step& candidate) {
  return candidate.kind == step_kind::append
             ? history_.values.append(value_, history_.suffixes[candidate.suffix])
             : candidate.written;
}

/// Rule 2. An optional step never replaces a required one.
bool search::has_earlier_equivalent(const step& candidate) const {
  const auto sets_dead_value = [&](const step& write) {
    return write.kind == step_kind::set && is_dead(write.written);
  };
  const bool is_dead_write = sets_dead_value(candidate);
  return any_enabled([&](const step& other) {
    return other.return_pos < candidate.return_pos && (other.required || !candidate.required) &&
           (other.effect == candidate.effect || (is_dead_write && sets_dead_value(other)));
  });
}

/// Rule 2 for a pending step.
bool search::has_equivalent(std::uint32_t index) const {
  const auto effect = history_.pending_steps[index].effect;
  for (std::uint32_t i = 0; i < index; ++i)
    if (history_.pending_steps[i].effect == effect && !is_linearized(i))
      return true;
  return any_enabled([&](const step& other) { return other.effect == effect; });
}

/// Rule 3 for mismatch steps. Any enabled one rejects the current value, or rule 1 would have linearized it.
/// So every other value satisfies it.
bool search::mismatch_enabled() const {
  return any_enabled([](const step& candidate) { return candidate.kind == step_kind::mismatch; });
}

/// Rule 3 for the other kinds of steps.
bool search::has_dependent(std::uint32_t index, value_id written) const {
  if (written == value_space::unobservable && !history_.has_mismatch)
    return false; // the value stays unobservable after appends
  const auto depends = [&](const step& candidate) {
    return candidate.kind != step_kind::set && candidate.kind != step_kind::mismatch &&
           candidate.is_legal(written);
  };
  if (any_enabled(depends))
    return true;
  for (std::uint32_t i = 0; i < history_.pending_steps.size(); ++i) {
    const auto& candidate = history_.pending_steps[i];
    if (candidate.call_pos > frontier_)
      break;
    if (i != index && !is_linearized(i) && depends(candidate))
      return true;
  }
  return false;
}

} // namespace troupe::history
