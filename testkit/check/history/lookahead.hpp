#pragma once
// Lookahead for pruning the search: tracks which values the remaining steps must observe, and which they can
// still produce.

#include "testkit/check/history/key_history.hpp"

#include <set>
#include <string_view>
#include <unordered_map>

namespace troupe::history {

class lookahead {
 public:
  /// @param history  must outlive this object
  explicit lookahead(const key_history& history);

  /// Call remove() when a step is linearized or skipped, and add() when backtracking.
  void remove(const step& candidate) { update_counts(candidate, -1); }
  void add(const step& candidate) { update_counts(candidate, 1); }

  /// Whether changing `value` to `written` by applying `candidate` makes a required value unreachable:
  /// `value` itself, an extension of it, or one that needs the step's suffix. The work is bounded, so false
  /// negatives are possible.
  bool is_dead_end(const step& candidate, value_id value, value_id written) const;
  /// Whether skipping `candidate` in state `value` makes a required value unreachable. Always false for
  /// histories with appends.
  bool is_dead_end_if_skipped(const step& candidate, value_id value) const;
  /// Number of remaining steps that observe `value` or an extension of it. INT32_MAX if there are too many
  /// extensions to count.
  std::int32_t observer_count(value_id value) const;
  /// False if a step requires a value that no step writes. Always true for histories with appends.
  bool is_feasible(value_id initial) const;

 private:
  struct observed_value {
    std::int32_t required_count = 0; ///< remaining required steps that observe the value
    std::int32_t observer_count = 0; ///< also counts optional steps
    std::vector<value_id> prefixes;  ///< those written by set or cas steps, including the full value
  };
  void update_counts(const step& candidate, std::int32_t delta);
  observed_value& observed_by(const step& candidate) {
    return observed_[history_.values.extensions(candidate.expected).first];
  }
  bool is_reachable(std::uint32_t observed, const step& excluded, int& lookups_left) const;

  const key_history& history_;
  std::vector<observed_value> observed_;
  std::vector<std::int32_t> writer_counts_; ///< remaining set and cas steps, by value_id
  std::vector<std::int32_t> append_counts_; ///< remaining appends, by suffix ID
  std::unordered_map<std::string_view, std::uint32_t> suffix_ids_; ///< non-empty suffixes only
  std::set<std::size_t> suffix_lengths_;
};

} // namespace troupe::history
