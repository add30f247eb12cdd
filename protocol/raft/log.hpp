#pragma once
// The Raft log (section 5.3): the terms of all entries, and a cache of the newest entries. Older ones are
// read back from storage, as with etcd's Storage.Entries.
//
// Invariants: indexes are consecutive, and terms never decrease. The index and term of the last compacted
// entry (the base) are kept for the AppendEntries consistency check.

#include "protocol/raft/discarded_entries.hpp"
#include "protocol/raft/term_index.hpp"

#include <deque>
#include <optional>
#include <vector>

namespace troupe::raft {

class log {
 public:
  /// @param storage  null: all entries stay in memory
  explicit log(entry_size_fn entry_size = encoded_bytes,
               std::shared_ptr<const entry_source> storage = nullptr)
      : entry_size_(entry_size), storage_(std::move(storage)) {}

  log_index base_index() const { return terms_.base_index(); }
  log_index first_index() const { return base_index() + 1; }
  log_index first_cached_index() const { return last_index() + 1 - entries_.size(); }
  log_index last_index() const { return terms_.last_index(); }
  term_number last_term() const { return terms_.last_term(); }

  /// Returns nullopt for an index before the base or after the last entry.
  std::optional<term_number> term_at(log_index index) const { return terms_.term_at(index); }
  /// Returns a cached entry. Precondition: first_cached_index() <= index <= last_index(). Uncommitted entries
  /// are always cached.
  const entry_ptr& at(log_index index) const;
  /// The entry's encoded size in bytes. Same precondition as at().
  std::size_t bytes_at(log_index index) const;
  /// The `memory_bytes` of the cached entries.
  std::size_t cached_bytes() const { return cached_bytes_; }

  /// Appends an entry. Precondition: the entry's index is last_index() + 1.
  /// @param bytes  its encoded size, or 0 to compute it on demand
  void append(entry_ptr entry, std::size_t bytes = 0);
  /// Adds the entries up to `last`, which have this term and are only in storage. Precondition: no entry is
  /// cached.
  void append_evicted(log_index last, term_number term);
  /// Removes all entries after `index`. Precondition: first_cached_index() - 1 <= index <= last_index().
  void truncate_after(log_index index);
  /// Discards the entries up to and including `index`. Precondition: base_index() <= index <= last_index().
  void compact(log_index index);
  /// Discards all entries and sets a new base.
  void reset(log_index base_index, term_number base_term);
  /// Shrinks the cache to `max_bytes`, but keeps the entries after `last`.
  /// @param last  must be committed and durable
  void evict(log_index last, std::size_t max_bytes);

  struct entry_batch {
    std::vector<entry_ptr> entries;
    std::size_t bytes = 0; ///< total encoded size
  };
  /// Consecutive entries from `first` that fit in `max_bytes`, but at least one if any exists. Reads evicted
  /// entries from storage, and propagates its exceptions. If the storage cannot read now, the result may be
  /// empty. Precondition: first >= first_index().
  entry_batch slice(log_index first, std::size_t max_bytes) const;
  /// Appends the entries from `first` to `last` inclusive to `to`. Precondition: all are cached.
  void copy(log_index first, log_index last, std::vector<entry_ptr>& to) const;

  /// The first index with the same term as `index`, but not below the base (section 5.3).
  /// Precondition: base_index() <= index <= last_index().
  log_index first_index_of_term_at(log_index index) const;
  /// The last index with this term, or nullopt if there is none.
  std::optional<log_index> last_index_of_term(term_number term) const {
    return terms_.last_index_of_term(term);
  }

  /// Whether a candidate's log with this last entry is at least as up to date as this one (section 5.4.1).
  bool is_up_to_date(log_index other_last_index, term_number other_last_term) const;

 private:
  struct entry_sizes {
    std::uint32_t encoded = 0; ///< 0: not computed yet, as is usual on a follower
    std::uint32_t memory = 0;
  };

  entry_batch slice_evicted(log_index first, std::size_t max_bytes) const;

  entry_size_fn entry_size_;
  std::shared_ptr<const entry_source> storage_;
  term_index terms_;
  std::deque<entry_ptr> entries_;         ///< the cache: a suffix of the log
  mutable std::deque<entry_sizes> sizes_; ///< of the cached entries
  std::size_t cached_bytes_ = 0;
  discarded_entries discarded_;
};

} // namespace troupe::raft
