#pragma once
// The key index of a database.

#include "server/store/databases/item_record.hpp"
#include "server/store/databases/slot_order.hpp"

namespace troupe::store {

/// A partial key for a `tree` of records.
struct key_hash {
  using whole = hashed_key;

  hashed_record with(const item_record& record) const { return {hash, record.where()}; }
  hashed_key lower_bound() const { return {hash, {}}; }
  bool operator==(const key_hash&) const = default;

  std::uint64_t hash;
};

/// Items ordered by key hash. Each bucket is a tree that covers an equal range of hashes. Lookups in small
/// buckets avoid the descent through one deep tree.
///
/// Copying is O(1). The first write after a copy duplicates the bucket array, and each write copies a path in
/// its bucket; see tree.hpp. A table can be freed incrementally.
class item_table {
 public:
  using bucket = tree<key_hash, item_record>;
  using entry = bucket::entry;

  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  /// In hash order.
  const cow_array<bucket>& buckets() const { return buckets_; }

  /// Returns null if not found.
  const entry* find(const hashed_key_view& key) const {
    return empty() ? nullptr : buckets_[bucket_of(key.hash)].find(key);
  }
  /// Returns the entry for modification, or null if not found.
  entry* find_mutable(const hashed_key_view& key) {
    return empty() ? nullptr : buckets_.mutate(bucket_of(key.hash)).find_mutable(key);
  }
  /// Loads the entries, items and strings of these keys into the CPU's cache. A lookup waits for several
  /// cache misses in a row; here the misses of all keys overlap.
  void prefetch(std::span<const hashed_key_view> keys) const;
  /// The same for entries that have been found already.
  static void prefetch_entries(std::span<const entry* const> entries);
  /// Call at each step of an iteration. Items are in hash order, and so scattered in memory.
  static void prefetch_group(bucket::iterator next, const bucket& entries);
  /// Precondition: the key does not exist.
  void insert(entry added);
  /// Returns the entry. Precondition: the key exists.
  entry erase(const hashed_key_view& key);

  // ---- For a table in slot order. Each takes O(log n).

  bucket copy_slot(cluster::hash_slot slot) const;
  bucket extract_slot(cluster::hash_slot slot);
  /// Precondition: these keys are all in one slot, of which the table has none.
  void insert_slot(bucket entries);

  /// Valid until the table changes.
  class iterator {
   public:
    iterator() = default;
    const entry& operator*() const { return *current_; }
    const entry* operator->() const { return &*current_; }
    iterator& operator++() {
      ++current_;
      skip_exhausted_buckets();
      return *this;
    }
    bool operator==(const iterator& other) const {
      return bucket_index_ == other.bucket_index_ && current_ == other.current_;
    }

   private:
    friend item_table;
    iterator(const item_table& table, std::size_t start_bucket, std::size_t rank)
        : buckets_(&table.buckets_), bucket_index_(start_bucket) {
      if (bucket_index_ < buckets_->size()) {
        current_ = (*buckets_)[bucket_index_].iterator_at(rank);
        skip_exhausted_buckets();
      }
    }
    void skip_exhausted_buckets() {
      while (current_ == (*buckets_)[bucket_index_].end()) {
        current_ = {};
        if (++bucket_index_ == buckets_->size())
          return;
        current_ = (*buckets_)[bucket_index_].begin();
      }
    }

    const cow_array<bucket>* buckets_ = nullptr;
    std::size_t bucket_index_ = 0;
    bucket::iterator current_;
  };

  iterator begin() const { return {*this, 0, 0}; }
  iterator end() const { return {*this, buckets_.size(), 0}; }
  /// Precondition: rank < size().
  iterator iterator_at(std::size_t rank) const;
  /// The first entry that is not less than `key`.
  iterator lower_bound(const hashed_key_view& key) const;

  /// See tree::free_step.
  template <class F>
  std::size_t free_step(F callback) {
    const auto before = size_;
    while (!buckets_.is_shared() && !buckets_.empty()) {
      auto& last = buckets_.mutate(buckets_.size() - 1);
      size_ -= last.free_step(callback);
      if (size_ < before)
        return before - size_;
      buckets_.erase(buckets_.size() - 1);
    }
    *this = {};
    return before;
  }

 private:
  static constexpr std::size_t max_buckets = 4096; ///< bounds the latency of the first write after a copy
  static_assert(max_buckets <= cluster::slot_count, "a slot must not span buckets");

  std::size_t bucket_of(std::uint64_t hash) const { return hash >> shift_; }
  /// Adds the buckets that a table of this size needs.
  void grow_to(std::size_t size);
  void split();

  cow_array<bucket> buckets_; ///< the size is 0 or a power of two
  unsigned shift_ = hash_bits;
  std::size_t size_ = 0;
};

} // namespace troupe::store
