#include "testkit/check/history/lookahead.hpp"

#include <algorithm>
#include <limits>

namespace troupe::history {

namespace {

constexpr std::uint32_t max_extensions = 64; ///< the empty value is a prefix of every value
constexpr int max_lookups = 128;             ///< a value can consist of thousands of suffixes

bool observes_value(const step& candidate) {
  return (candidate.kind == step_kind::read || candidate.kind == step_kind::cas) &&
         candidate.expected != step::unmatchable;
}

bool overwrites_value(const step& candidate) {
  return candidate.kind == step_kind::set || candidate.kind == step_kind::cas;
}

} // namespace

lookahead::lookahead(const key_history& history)
    : history_(history), observed_(history.values.observed_count()), append_counts_(history.suffixes.size()) {
  for (std::uint32_t i = 0; i < history.suffixes.size(); ++i)
    if (const auto suffix = history.suffixes[i]; !suffix.empty()) {
      suffix_ids_.emplace(suffix, i);
      suffix_lengths_.insert(suffix.size());
    }
  for (const auto* steps : {&history.steps, &history.pending_steps})
    for (const auto& candidate : *steps) {
      if (overwrites_value(candidate) && candidate.written >= writer_counts_.size())
        writer_counts_.resize(candidate.written + 1);
      if (overwrites_value(candidate) && writer_counts_[candidate.written] == 0) {
        const auto range = history.values.extensions(candidate.written);
        for (auto i = range.first; i < range.last; ++i)
          observed_[i].prefixes.push_back(candidate.written);
      }
      add(candidate);
    }
}

bool lookahead::is_dead_end(const step& candidate, value_id value, value_id written) const {
  const auto lost = history_.values.extensions(value), kept = history_.values.extensions(written);
  const auto end = std::min(lost.last, lost.first + max_extensions);
  int lookups_left = max_lookups;
  const auto unreachable = [&](std::uint32_t i) {
    const bool observes_it = candidate.kind == step_kind::cas && candidate.required && i == lost.first;
    return !kept.contains(i) && observed_[i].required_count > (observes_it ? 1 : 0) &&
           !is_reachable(i, candidate, lookups_left);
  };
  for (auto i = lost.first; i < end; ++i)
    if (unreachable(i))
      return true;
  if (candidate.kind != step_kind::append || append_counts_[candidate.suffix] > 1)
    return false;
  const auto& uses = history_.suffix_usage[candidate.suffix];
  return std::any_of(uses.begin(), uses.end(), unreachable);
}

bool lookahead::is_dead_end_if_skipped(const step& candidate, value_id value) const {
  if (history_.values.has_appends() || !candidate.is_write() || candidate.written == value)
    return false;
  const auto written = history_.values.extensions(candidate.written);
  return written.first < written.last && writer_counts_[candidate.written] == 1 &&
         observed_[written.first].required_count > 0;
}

std::int32_t lookahead::observer_count(value_id value) const {
  const auto range = history_.values.extensions(value);
  if (range.last - range.first > max_extensions)
    return std::numeric_limits<std::int32_t>::max();
  std::int32_t count = 0;
  for (auto i = range.first; i < range.last; ++i)
    count += observed_[i].observer_count;
  return count;
}

bool lookahead::is_feasible(value_id initial) const {
  if (history_.values.has_appends())
    return true;
  const auto range = history_.values.extensions(initial);
  for (std::uint32_t i = 0; i < observed_.size(); ++i) {
    int lookups_left = max_lookups;
    if (!range.contains(i) && observed_[i].required_count > 0 && !is_reachable(i, {}, lookups_left))
      return false;
  }
  return true;
}

/// Whether a remaining write of a prefix, followed by remaining appends, can produce the value. Errs towards
/// true: a suffix may be used repeatedly, and the result is true once `lookups_left` runs out.
bool lookahead::is_reachable(std::uint32_t observed, const step& excluded, int& lookups_left) const {
  const auto text = history_.values.observed(observed);
  std::vector<std::size_t> lengths; // lengths of reachable prefixes
  for (const auto prefix : observed_[observed].prefixes) {
    if (lookups_left-- <= 0)
      return true;
    if (writer_counts_[prefix] > 0)
      lengths.push_back(history_.values.extensions(prefix).length);
  }
  while (!lengths.empty()) {
    const auto offset = lengths.back();
    if (offset == text.size())
      return true;
    lengths.pop_back();
    for (const auto length : suffix_lengths_) {
      if (offset + length > text.size())
        break;
      if (lookups_left-- <= 0)
        return true;
      const auto suffix = suffix_ids_.find(text.substr(offset, length));
      if (suffix == suffix_ids_.end())
        continue;
      const bool is_excluded = excluded.kind == step_kind::append && excluded.suffix == suffix->second;
      if (append_counts_[suffix->second] > (is_excluded ? 1 : 0))
        lengths.push_back(offset + length);
    }
  }
  return false;
}

void lookahead::update_counts(const step& candidate, std::int32_t delta) {
  if (observes_value(candidate)) {
    auto& entry = observed_by(candidate);
    entry.observer_count += delta;
    if (candidate.required)
      entry.required_count += delta;
  }
  if (overwrites_value(candidate))
    writer_counts_[candidate.written] += delta;
  if (candidate.kind == step_kind::append)
    append_counts_[candidate.suffix] += delta;
}

} // namespace troupe::history
