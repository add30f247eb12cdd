#pragma once
// The in-memory Raft log (section 5.3).
//
// Invariants: indexes are consecutive, and terms never decrease. The index and term of the last compacted
// entry (the base) are kept for the AppendEntries consistency check.

#include "protocol/raft/discarded_entries.hpp"

#include <deque>
#include <optional>
#include <vector>

namespace troupe::raft {

class log {
 public:
  explicit log(entry_size_fn entry_size = encoded_bytes) : entry_size_(entry_size) {}

  log_index base_index() const { return base_index_; }
  log_index first_index() const { return base_index_ + 1; }
  log_index last_index() const { return base_index_ + entries_.size(); }
  term_number last_term() const { return entries_.empty() ? base_term_ : entries_.back()->term; }

  /// Returns nullopt for an index before the base or after the last entry.
  std::optional<term_number> term_at(log_index index) const;
  /// Precondition: first_index() <= index <= last_index().
  const entry_ptr& at(log_index index) const;
  /// The entry's encoded size in bytes. Same precondition as at().
  std::size_t bytes_at(log_index index) const;

  /// Precondition: the entry's index is last_index() + 1.
  /// @param bytes  its encoded size, or 0 to compute it on demand
  void append(entry_ptr entry, std::size_t bytes = 0);
  /// Removes all entries after `index`. Precondition: base_index() <= index <= last_index().
  void truncate_after(log_index index);
  /// Discards the entries up to and including `index`. Precondition: base_index() <= index <= last_index().
  void compact(log_index index);
  /// Discards all entries and sets a new base.
  void reset(log_index base_index, term_number base_term);

  struct entry_batch {
    std::vector<entry_ptr> entries;
    std::size_t bytes = 0; ///< total encoded size
  };
  /// The entries from `first` that fit in `max_bytes`, but at least one if any exists.
  /// Precondition: first >= first_index().
  entry_batch slice(log_index first, std::size_t max_bytes) const;
  /// Appends the entries from `first` to `last` inclusive to `to`. Precondition: all are in the log.
  void copy(log_index first, log_index last, std::vector<entry_ptr>& to) const;

  /// The first index with the same term as `index`, but not below the base (section 5.3).
  /// Precondition: base_index() <= index <= last_index().
  log_index first_index_of_term_at(log_index index) const;
  /// The last index with this term, or nullopt if there is none.
  std::optional<log_index> last_index_of_term(term_number term) const;

  /// Whether a candidate's log with this last entry is at least as up to date as this one (section 5.4.1).
  bool is_up_to_date(log_index other_last_index, term_number other_last_term) const;

 private:
  entry_size_fn entry_size_;
  std::deque<entry_ptr> entries_;
  /// The cached encoded size of each entry; 0: not computed yet, as is usual on a follower.
  mutable std::deque<std::uint32_t> bytes_;
  discarded_entries discarded_;
  log_index base_index_;
  term_number base_term_;
};

} // namespace troupe::raft
