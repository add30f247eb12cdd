#pragma once
// The key index of a database.

#include "store/item.hpp"

namespace troupe::kv {

/// Items ordered by key hash. Each bucket is a tree that covers an equal range of hashes. Lookups in small
/// buckets avoid the descent through one deep tree.
///
/// Copying is O(1). The first write after a copy duplicates the bucket array, and each write copies a path in
/// its bucket; see tree.hpp. A table can be freed incrementally.
class item_table {
  using part = tree<name, shared_item>;

 public:
  using entry = part::entry;

  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  /// Returns null if not found.
  const entry* find(const name_view& key) const {
    return empty() ? nullptr : parts_[place(key.hash)].find(key);
  }
  /// Returns the entry for modification, or null if not found.
  entry* change(const name_view& key) {
    return empty() ? nullptr : parts_.change(place(key.hash)).change(key);
  }
  /// Precondition: the key does not exist.
  void insert(name key, shared_item i);
  /// Precondition: the key exists.
  void erase(const name_view& key);

  /// Valid until the table changes.
  class iterator {
   public:
    iterator() = default;
    const entry& operator*() const { return *at_; }
    const entry* operator->() const { return &*at_; }
    iterator& operator++() {
      ++at_;
      skip_ends();
      return *this;
    }
    bool operator==(const iterator& other) const { return part_ == other.part_ && at_ == other.at_; }

   private:
    friend item_table;
    iterator(const item_table& all, std::size_t part, std::size_t rank) : parts_(&all.parts_), part_(part) {
      if (part_ < parts_->size()) {
        at_ = (*parts_)[part_].from(rank);
        skip_ends();
      }
    }
    void skip_ends() {
      while (at_ == (*parts_)[part_].end()) {
        at_ = {};
        if (++part_ == parts_->size())
          return;
        at_ = (*parts_)[part_].begin();
      }
    }

    const shared_array<part>* parts_ = nullptr;
    std::size_t part_ = 0;
    part::iterator at_;
  };

  iterator begin() const { return {*this, 0, 0}; }
  iterator end() const { return {*this, parts_.size(), 0}; }
  /// Precondition: rank < size().
  iterator from(std::size_t rank) const;
  /// The first entry that is not less than `key`.
  iterator lower_bound(const name_view& key) const;

  /// See tree::free_step.
  template <class F>
  std::size_t shed(F f) {
    const auto before = size_;
    while (!parts_.is_shared() && !parts_.empty()) {
      auto& last = parts_.change(parts_.size() - 1);
      size_ -= last.shed(f);
      if (size_ < before)
        return before - size_;
      parts_.erase(parts_.size() - 1);
    }
    *this = {};
    return before;
  }

 private:
  static constexpr std::size_t most_parts = 4096; ///< bounds the latency of the first write after a copy

  std::size_t place(std::uint64_t hash) const { return hash >> shift_; }
  void split();

  shared_array<part> parts_; ///< the size is 0 or a power of two
  unsigned shift_ = hash_bits;
  std::size_t size_ = 0;
};

} // namespace troupe::kv
