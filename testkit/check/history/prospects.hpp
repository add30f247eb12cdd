#pragma once
// Lookahead for pruning the search: tracks which values the remaining steps must observe, and which they can
// still produce.

#include "testkit/check/history/key_history.hpp"

#include <set>
#include <string_view>
#include <unordered_map>

namespace troupe::history {

class prospects {
 public:
  /// @param history  must outlive this object
  explicit prospects(const key_history& history);

  /// Call remove() when a step is linearized or skipped, and add() when backtracking.
  void remove(const step& s) { count(s, -1); }
  void add(const step& s) { count(s, 1); }

  /// Whether changing `value` to `written` by applying `candidate` makes a required value unreachable:
  /// `value` itself, an extension of it, or one that needs the step's suffix. The work is bounded, so false
  /// negatives are possible.
  bool lost_by(const step& s, value_id value, value_id made) const;
  /// Whether skipping `candidate` in state `value` makes a required value unreachable. Always false for
  /// histories with appends.
  bool lost_without(const step& s, value_id value) const;
  /// Number of remaining steps that observe `value` or an extension of it. INT32_MAX if there are too many
  /// extensions to count.
  std::int32_t wanted(value_id value) const;
  /// False if a step requires a value that no step writes. Always true for histories with appends.
  bool hopeful(value_id initial) const;

 private:
  struct observed_value {
    std::int32_t needed = 0;          ///< remaining required steps that observe the value
    std::int32_t wanted = 0;          ///< also counts optional steps
    std::vector<value_id> beginnings; ///< those written by set or cas steps, including the full value
  };
  void count(const step& s, std::int32_t change);
  observed_value& met_by(const step& s) { return observed_[history_.values.extensions(s.seen).first]; }
  bool can_be_made(std::uint32_t observed, const step& without, int& looks) const;

  const key_history& history_;
  std::vector<observed_value> observed_;
  std::vector<std::int32_t> makers_; ///< remaining set and cas steps, by value_id
  std::vector<std::int32_t> pieces_; ///< remaining appends, by suffix ID
  std::unordered_map<std::string_view, std::uint32_t> piece_numbers_; ///< non-empty suffixes only
  std::set<std::size_t> piece_lengths_;
};

} // namespace troupe::history
