#pragma once
// An in-memory `entry_source`, for tests of log eviction.

#include "protocol/raft/step.hpp"

#include <map>
#include <utility>

namespace troupe::test {

class entry_store final : public raft::entry_source {
 public:
  /// Replaces the entries with the same or a higher index.
  void add(const raft::entry_ptr& entry) {
    entries_.erase(entries_.lower_bound(entry->index), entries_.end());
    entries_[entry->index] = entry;
  }
  void compact(log_index last) { entries_.erase(entries_.begin(), entries_.upper_bound(last)); }

  /// Returns up to three entries, which may include uncommitted or truncated ones, as the disk log does.
  std::vector<raft::entry_ptr> read_entries(log_index first) const override {
    ++reads;
    std::vector<raft::entry_ptr> found;
    for (auto index = first; is_readable && entries_.contains(index) && found.size() < 3; ++index)
      found.push_back(entries_.at(index));
    return found;
  }

  mutable std::size_t reads = 0;
  bool is_readable = true;

 private:
  std::map<log_index, raft::entry_ptr> entries_;
};

/// Evicts the entries before the commit index, as recovery does when the log is long.
inline void evict_committed(raft::stored_state& state) {
  auto term = state.snapshot ? state.snapshot->last_term : term_number{};
  auto next = state.entries.begin();
  for (; next != state.entries.end() && (*next)->index < state.commit; ++next)
    if (std::exchange(term, (*next)->term) != (*next)->term ||
        std::holds_alternative<raft::configuration>((*next)->payload))
      state.evicted_outline.push_back(*next);
  state.entries.erase(state.entries.begin(), next);
}

} // namespace troupe::test
