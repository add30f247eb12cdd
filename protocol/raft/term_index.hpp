#pragma once

#include "protocol/types.hpp"

#include <algorithm>
#include <optional>
#include <vector>

namespace troupe::raft {

/// The terms of a log's entries, from its base to its end, as runs of consecutive entries. The base is the
/// last compacted entry.
class term_index {
 public:
  explicit term_index(log_index base = {}, term_number term = {}) : runs_{{base, term}}, last_index_(base) {}

  log_index base_index() const { return runs_.front().first; }
  log_index last_index() const { return last_index_; }
  term_number last_term() const { return runs_.back().term; }

  /// Returns nullopt for an index before the base or after the last entry.
  std::optional<term_number> term_at(log_index index) const {
    return index < base_index() || index > last_index_ ? std::nullopt : std::optional(run_at(index)->term);
  }
  /// The first index with the same term as `index`, but not below the base. Precondition: `index` has a term.
  log_index first_index_of_term_at(log_index index) const { return run_at(index)->first; }
  /// The last index with this term, or nullopt if there is none.
  std::optional<log_index> last_index_of_term(term_number term) const {
    const auto next = std::partition_point(runs_.begin(), runs_.end(),
                                           [term](const run& entries) { return entries.term <= term; });
    if (next == runs_.begin() || std::prev(next)->term != term)
      return std::nullopt;
    return next == runs_.end() ? last_index_ : next->first - 1;
  }

  /// Adds the entries up to `last`, which all have this term.
  void extend(log_index last, term_number term) {
    if (last > last_index_ && term != last_term())
      runs_.push_back({last_index_ + 1, term});
    last_index_ = last;
  }
  /// `truncate_after` removes the entries after `index`, and `compact` makes `index` the base. Precondition
  /// for both: `index` has a term.
  void truncate_after(log_index index) {
    runs_.erase(std::next(run_at(index)), runs_.end());
    last_index_ = index;
  }
  void compact(log_index index) {
    runs_.erase(runs_.begin(), run_at(index));
    runs_.front().first = index;
  }

 private:
  struct run {
    log_index first;
    term_number term;
  };

  std::vector<run>::const_iterator run_at(log_index index) const {
    return std::prev(std::partition_point(runs_.begin(), runs_.end(),
                                          [index](const run& entries) { return entries.first <= index; }));
  }

  std::vector<run> runs_; ///< never empty
  log_index last_index_;
};

} // namespace troupe::raft
