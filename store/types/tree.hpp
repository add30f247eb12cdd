#pragma once
// The copy-on-write B+-tree underlying databases and all collection types.

#include "store/types/shared_array.hpp"

#include <compare>
#include <cstddef>
#include <optional>

namespace troupe::kv {

/// Placeholder for an unused key or value type.
struct nothing {
  friend constexpr auto operator<=>(nothing, nothing) = default;
};

/// An order-statistic B+-tree, sorted by key. With `unit` as the key type it is a sequence, indexed by rank.
///
/// Copying is O(1), because copies share their nodes. A write copies only the path from the root, so a
/// snapshot can be serialized while the state changes. A tree can be freed incrementally.
template <class Key, class Value>
class tree {
 public:
  struct entry {
    [[no_unique_address]] Key key;
    [[no_unique_address]] Value value;
  };

  std::size_t size() const { return root_.count; }
  bool empty() const { return size() == 0; }

  // ---- Access by key. `K` is any type comparable with Key.

  /// Returns null if not found.
  template <class K>
  const entry* find(const K& key) const {
    const by_key<K> where{key};
    const subtree* t = &root_;
    while (!t->parts.empty()) {
      t = &t->parts[where.among(t->parts)].inside;
      t->prefetch();
    }
    return where.find(t->entries);
  }
  /// The number of entries less than `key`.
  template <class K>
  std::size_t rank(const K& key) const {
    const by_key<K> where{key};
    const subtree* t = &root_;
    std::size_t before = 0;
    while (!t->parts.empty()) {
      const auto n = where.among(t->parts);
      for (std::size_t i = 0; i < n; ++i)
        before += t->parts[i].inside.count;
      t = &t->parts[n].inside;
    }
    return before + where.among(t->entries);
  }
  /// Precondition: the key does not exist.
  void insert(Key key, Value value = {}) {
    const auto sought = key;
    by_key<Key> where{sought};
    put(where, {std::move(key), std::move(value)});
  }
  /// Returns the entry for modifying its value, or null if not found.
  template <class K>
  entry* change(const K& key) {
    by_key<K> where{key};
    subtree* t = &root_;
    while (!t->parts.empty()) {
      t = &t->parts.change(where.among(t->parts)).inside;
      t->prefetch();
    }
    const auto* const found = where.find(t->entries);
    return found ? &t->entries.change(static_cast<std::size_t>(found - t->entries.begin())) : nullptr;
  }
  /// Precondition: the key exists.
  template <class K>
  void erase(const K& key) {
    by_key<K> where{key};
    remove(where);
  }

  // ---- Access by zero-based rank

  /// Precondition: rank < size().
  const entry& at(std::size_t rank) const { return *iterator(this, rank); }
  /// Precondition: rank <= size(), and the insertion preserves the key order.
  void insert_at(std::size_t rank, entry e) {
    by_rank where{rank};
    put(where, std::move(e));
  }
  /// Returns the entry for modifying its value. Precondition: rank < size().
  entry& change_at(std::size_t rank) {
    by_rank where{rank};
    subtree* t = &root_;
    while (!t->parts.empty())
      t = &t->parts.change(where.among(t->parts)).inside;
    return t->entries.change(where.rank);
  }
  /// Precondition: rank < size().
  void erase_at(std::size_t rank) {
    by_rank where{rank};
    remove(where);
  }

  /// Removes and returns the first `count` entries in O(log n). Precondition: count <= size().
  tree cut_front(std::size_t count) {
    tree front;
    if (count == size()) {
      std::swap(front.root_, root_);
    } else if (count > 0) {
      front.root_ = cut_front(root_, count);
      front.drop_levels();
      drop_levels();
    }
    return front;
  }

  /// Valid until the tree changes.
  class iterator {
   public:
    using difference_type = std::ptrdiff_t;
    using value_type = entry;

    iterator() = default;
    iterator(const tree* all, std::size_t rank) : all_(all), rank_(rank) { locate(); }

    const entry& operator*() const { return *at_; }
    const entry* operator->() const { return at_; }
    std::size_t rank() const { return rank_; }
    iterator& operator++() {
      ++rank_;
      if (++at_ == end_)
        locate();
      return *this;
    }
    iterator operator++(int) {
      auto old = *this;
      ++*this;
      return old;
    }
    iterator& operator--() {
      --rank_;
      if (at_ == begin_) {
        locate();
      } else {
        --at_;
      }
      return *this;
    }
    bool operator==(const iterator& other) const { return rank_ == other.rank_; }

   private:
    void locate() {
      at_ = begin_ = end_ = nullptr;
      if (rank_ >= all_->size())
        return;
      const subtree* t = &all_->root_;
      by_rank where{rank_};
      while (!t->parts.empty())
        t = &t->parts[where.among(t->parts)].inside;
      begin_ = t->entries.begin();
      end_ = t->entries.end();
      at_ = begin_ + where.rank;
    }

    const tree* all_ = nullptr;
    std::size_t rank_ = 0;
    const entry* at_ = nullptr;
    const entry* begin_ = nullptr; ///< bounds of the current leaf
    const entry* end_ = nullptr;
  };

  iterator begin() const { return {this, 0}; }
  iterator end() const { return {this, size()}; }
  iterator from(std::size_t rank) const { return {this, rank}; }
  /// The first entry that is not less than `key`.
  template <class K>
  iterator lower_bound(const K& key) const {
    return {this, rank(key)};
  }

  /// Frees about one leaf from the end, passing each value to `callback` first. A subtree shared with a copy
  /// is only released. Returns the number of entries removed.
  template <class F>
  std::size_t shed(F f) {
    const auto before = size();
    if (!shed(root_, f))
      root_ = {};
    return before - size();
  }

 private:
  static constexpr std::size_t width = 32; ///< maximum entries per leaf, or children per inner node

  struct part;
  /// A leaf has entries, and an inner node has children. Only an empty tree has neither.
  struct subtree {
    std::size_t count = 0;
    shared_array<entry> entries;
    shared_array<part> parts;

    void prefetch() const { entries.prefetch(count); }
    std::size_t node_size() const { return parts.empty() ? entries.size() : parts.size(); }
  };
  struct part {
    /// A lower bound for this subtree, greater than all keys in its left siblings. Unused in a node's first
    /// child.
    [[no_unique_address]] Key first;
    subtree inside;
  };

  /// The locators `by_key` and `by_rank` select the child or entry at each level of a descent.
  template <class K>
  struct by_key {
    const K& key;

    std::size_t among(const shared_array<part>& parts) const {
      const auto* const p = std::partition_point(parts.begin() + 1, parts.end(),
                                                 [this](const part& x) { return x.first <= key; });
      return static_cast<std::size_t>(p - parts.begin()) - 1;
    }
    std::size_t among(const shared_array<entry>& entries) const {
      const auto* const e = std::partition_point(entries.begin(), entries.end(),
                                                 [this](const entry& x) { return x.key < key; });
      return static_cast<std::size_t>(e - entries.begin());
    }
    /// Binary search in a leaf. Returns null if not found.
    const entry* find(const shared_array<entry>& entries) const {
      const auto* from = entries.begin();
      for (auto left = entries.size(); left > 0;) {
        const auto half = left / 2;
        const auto order = from[half].key <=> key;
        if (order == 0)
          return from + half;
        if (order < 0)
          from += half + 1;
        left = order < 0 ? left - half - 1 : half;
      }
      return nullptr;
    }
  };
  struct by_rank {
    std::size_t rank;

    std::size_t among(const shared_array<part>& parts) {
      std::size_t n = 0;
      for (; n + 1 < parts.size() && rank >= parts[n].inside.count; ++n)
        rank -= parts[n].inside.count;
      return n;
    }
    std::size_t among(const shared_array<entry>&) const { return rank; }
  };

  template <class Where>
  void put(Where& where, entry e) {
    if (auto more = put(root_, where, std::move(e))) {
      subtree top;
      top.count = root_.count + more->inside.count;
      top.parts.insert(0, {Key{}, std::move(root_)});
      top.parts.insert(1, std::move(*more));
      root_ = std::move(top);
    }
  }
  /// Returns the new right sibling if the node had to be split.
  template <class Where>
  static std::optional<part> put(subtree& t, Where& where, entry e) {
    if (t.parts.empty()) {
      const auto n = where.among(t.entries);
      return put(t, t.entries, n, std::move(e));
    }
    const auto n = where.among(t.parts);
    auto more = put(t.parts.change(n).inside, where, std::move(e));
    if (!more) {
      ++t.count;
      return {};
    }
    return put(t, t.parts, n + 1, std::move(*more));
  }
  template <class T>
  static std::optional<part> put(subtree& t, shared_array<T>& node, std::size_t n, T element) {
    if (node.size() < width) {
      node.insert(n, std::move(element));
      ++t.count;
      return {};
    }
    // Sequential insertion at either end is common. Splitting at that end keeps the nodes full.
    const auto middle = n == 0 || n == width ? n : width / 2;
    auto tail = node.cut(middle);
    if (n < middle || n == 0) {
      node.insert(n, std::move(element));
    } else {
      tail.insert(n - middle, std::move(element));
    }
    t.count = count(node);
    subtree right;
    right.count = count(tail);
    auto first = first_key(tail);
    auto& all = part_of(right, tail);
    all = std::move(tail);
    return part{std::move(first), std::move(right)};
  }
  static shared_array<entry>& part_of(subtree& t, const shared_array<entry>&) { return t.entries; }
  static shared_array<part>& part_of(subtree& t, const shared_array<part>&) { return t.parts; }
  static const Key& first_key(const shared_array<entry>& entries) { return entries[0].key; }
  static const Key& first_key(const shared_array<part>& parts) { return parts[0].first; }
  static std::size_t count(const shared_array<entry>& entries) { return entries.size(); }
  static std::size_t count(const shared_array<part>& parts) {
    std::size_t sum = 0;
    for (const auto& p : parts)
      sum += p.inside.count;
    return sum;
  }

  template <class Where>
  void remove(Where& where) {
    remove(root_, where);
    drop_levels();
    if (root_.count == 0)
      root_ = {};
  }
  /// Reduces the height while the root has a single child.
  void drop_levels() {
    while (root_.parts.size() == 1) {
      auto only = root_.parts[0].inside;
      root_ = std::move(only);
    }
  }
  template <class Where>
  static void remove(subtree& t, Where& where) {
    --t.count;
    if (t.parts.empty()) {
      t.entries.erase(where.among(t.entries));
      return;
    }
    const auto n = where.among(t.parts);
    remove(t.parts.change(n).inside, where);
    if (t.parts[n].inside.count == 0) {
      t.parts.erase(n);
    } else if (t.parts[n].inside.node_size() < width / 4) {
      if (!merge(t.parts, n) && n > 0)
        merge(t.parts, n - 1);
    }
  }
  /// Merges a child with its right sibling if the result is at most three-quarters full.
  static bool merge(shared_array<part>& parts, std::size_t n) {
    if (n + 1 == parts.size() ||
        parts[n].inside.node_size() + parts[n + 1].inside.node_size() > width / 4 * 3)
      return false;
    auto right = std::move(parts.change(n + 1));
    parts.erase(n + 1);
    auto& left = parts.change(n).inside;
    left.count += right.inside.count;
    left.entries.append(std::move(right.inside.entries));
    if (!right.inside.parts.empty())
      right.inside.parts.change(0).first = right.first; // no longer a first child, so it needs a separator
    left.parts.append(std::move(right.inside.parts));
    return true;
  }

  /// Precondition: 0 < count < node.count.
  static subtree cut_front(subtree& t, std::size_t count) {
    subtree front;
    front.count = count;
    t.count -= count;
    if (t.parts.empty()) {
      auto rest = t.entries.cut(count);
      front.entries = std::exchange(t.entries, std::move(rest));
      return front;
    }
    by_rank where{count};
    auto rest = t.parts.cut(where.among(t.parts));
    front.parts = std::exchange(t.parts, std::move(rest));
    if (where.rank > 0) { // the split point is inside this child
      auto inside = cut_front(t.parts.change(0).inside, where.rank);
      front.parts.insert(front.parts.size(), {t.parts[0].first, std::move(inside)});
    }
    return front;
  }

  /// Returns whether the subtree still has entries.
  template <class F>
  static bool shed(subtree& t, F& f) {
    if (t.entries.is_shared() || t.parts.is_shared() || t.count == 0)
      return false;
    if (t.parts.empty()) {
      for (std::size_t n = 0; n < t.entries.size(); ++n)
        f(t.entries.change(n).value);
      return false;
    }
    const auto last = t.parts.size() - 1;
    auto& inside = t.parts.change(last).inside;
    const auto before = inside.count;
    if (shed(inside, f)) {
      t.count -= before - inside.count;
      return true;
    }
    t.count -= before;
    t.parts.erase(last);
    return !t.parts.empty();
  }

  subtree root_;
};

} // namespace troupe::kv
