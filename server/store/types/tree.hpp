#pragma once
// The copy-on-write B+-tree underlying databases and all collection types.

#include "server/store/precondition.hpp"
#include "server/store/types/cow_array.hpp"

#include <compare>
#include <cstddef>
#include <optional>
#include <span>
#include <type_traits>

namespace troupe::store {

/// Placeholder for an unused key or value type.
struct unit {
  friend constexpr auto operator<=>(unit, unit) = default;
};

/// The default weight: each entry occupies one rank.
struct unit_weight {
  std::size_t operator()(const auto&) const { return 1; }
};

/// The key of a tree's inner nodes; see `tree` for partial keys.
template <class Key>
struct whole_key : std::type_identity<Key> {};
template <class Key>
requires requires { typename Key::whole; }
struct whole_key<Key> : std::type_identity<typename Key::whole> {};

struct no_sum {};

/// What a tree sums over its values.
template <class Value>
struct summand : std::type_identity<no_sum> {};
template <class Value>
requires requires { typename Value::summand_type; }
struct summand<Value> : std::type_identity<typename Value::summand_type> {};

/// An order-statistic B+-tree, sorted by key. With `unit` as the key type it is a sequence, indexed by rank.
///
/// Copying is O(1), because copies share their nodes. A write copies only the path from the root, so a
/// snapshot can be serialized while the state changes. A tree can be freed incrementally.
///
/// In a weighted tree, each value occupies `Weight{}(value)` ranks, at least one. Sizes and ranks then
/// count weights. It has no iterators, and is inserted into or split only between entries.
///
/// A key with a type `whole` is partial: `key.with(value)` sorts the entry, and converts to a `whole`, which
/// inner nodes own. `key.lower_bound()` is the least `whole` with that part.
///
/// If values have a `summand_type`, each node keeps the sum of their `summand()`, which must not change.
template <class Key, class Value, class Weight = unit_weight>
class tree {
  static constexpr bool is_weighted = !std::is_same_v<Weight, unit_weight>;
  using separator_type = typename whole_key<Key>::type;
  using sum_type = typename summand<Value>::type;
  static constexpr bool has_partial_keys = !std::is_same_v<separator_type, Key>;
  static constexpr bool has_sums = !std::is_same_v<sum_type, no_sum>;
  struct subtree;
  template <class K>
  struct by_key;

 public:
  struct entry {
    [[no_unique_address]] Key key;
    [[no_unique_address]] Value value;

    decltype(auto) sort_key() const {
      if constexpr (has_partial_keys)
        return key.with(value);
      else
        return (key);
    }
  };

  std::size_t size() const { return root_.count; }
  bool empty() const { return size() == 0; }

  /// Estimated heap usage per entry, including spare capacity and inner nodes. The actual shape of a tree
  /// depends on its history, and differs between nodes.
  static constexpr std::size_t entry_bytes = sizeof(entry) * 5 / 4;
  std::size_t bytes() const requires(!is_weighted) { return size() * entry_bytes; }

  // ---- Access by key. `K` is any type comparable with Key.

  /// Returns null if not found.
  template <class K>
  const entry* find(const K& key) const {
    const by_key<K> locator{key};
    const subtree* node = &root_;
    while (!node->children.empty()) {
      node = &node->children[locator.index_in(node->children)].node;
      node->prefetch();
    }
    return locator.find(node->entries);
  }
  /// The number of entries less than `key`.
  template <class K>
  std::size_t rank(const K& key) const {
    const by_key<K> locator{key};
    const subtree* node = &root_;
    std::size_t before = 0;
    while (!node->children.empty()) {
      const auto index = locator.index_in(node->children);
      for (std::size_t i = 0; i < index; ++i)
        before += node->children[i].node.count;
      node = &node->children[index].node;
    }
    return before + count(std::span(node->entries.begin(), locator.index_in(node->entries)));
  }
  /// The sum over the entries less than `key`.
  template <class K>
  sum_type sum_before(const K& key) const requires has_sums {
    const by_key<K> locator{key};
    const subtree* node = &root_;
    sum_type before{};
    while (!node->children.empty()) {
      const auto index = locator.index_in(node->children);
      for (std::size_t i = 0; i < index; ++i)
        before += node->children[i].node.sum;
      node = &node->children[index].node;
    }
    for (const auto& stored : std::span(node->entries.begin(), locator.index_in(node->entries)))
      before += stored.value.summand();
    return before;
  }
  /// Precondition: the key does not exist.
  void insert(Key key, Value value = {}) {
    entry added{std::move(key), std::move(value)};
    const auto search_key = added.sort_key();
    by_key<std::remove_const_t<decltype(search_key)>> locator{search_key};
    insert_into(locator, std::move(added));
  }
  /// Returns the entry for modifying its value, or null if not found.
  template <class K>
  entry* find_mutable(const K& key) requires(!is_weighted) {
    by_key<K> locator{key};
    subtree* node = &root_;
    while (!node->children.empty()) {
      node = &node->children.mutate(locator.index_in(node->children)).node;
      node->prefetch();
    }
    const auto* const found = locator.find(node->entries);
    return found ? &node->entries.mutate(static_cast<std::size_t>(found - node->entries.begin())) : nullptr;
  }
  /// Returns the entry. Precondition: the key exists.
  template <class K>
  entry erase(const K& key) {
    by_key<K> locator{key};
    return remove(locator);
  }

  /// A lookup that descends one level per step, and prefetches the next node. Taking turns among several
  /// lookups overlaps their cache misses. Valid until the tree changes.
  class descent {
   public:
    explicit descent(const tree& owner) : node_(&owner.root_) { prefetch(); }

    /// Returns false if it is already at the leaf.
    template <class K>
    bool step(const K& key) {
      if (node_->children.empty())
        return false;
      node_ = &node_->children[by_key<K>{key}.index_in(node_->children)].node;
      prefetch();
      return true;
    }
    /// Empty until it has reached the leaf.
    std::span<const entry> entries() const { return {node_->entries.begin(), node_->entries.end()}; }

   private:
    void prefetch() const {
      node_->prefetch();
      node_->children.prefetch(max_fanout);
    }

    const subtree* node_;
  };

  // ---- Access by zero-based rank

  /// Precondition: rank < size().
  const entry& at(std::size_t rank) const {
    expects(rank < size());
    return *iterator(this, rank);
  }
  /// Precondition: rank <= size(), and the insertion preserves the key order.
  void insert_at(std::size_t rank, entry new_entry) {
    expects(rank <= size());
    by_rank locator{rank};
    insert_into(locator, std::move(new_entry));
  }
  /// Like `insert_at(size(), ...)`, without a search.
  void push_back(entry new_entry) {
    at_end locator;
    insert_into(locator, std::move(new_entry));
  }
  /// Returns the entry for modifying its value. Precondition: rank < size().
  entry& mutable_at(std::size_t rank) requires(!is_weighted) {
    expects(rank < size());
    by_rank locator{rank};
    subtree* node = &root_;
    while (!node->children.empty())
      node = &node->children.mutate(locator.index_in(node->children)).node;
    return node->entries.mutate(locator.rank);
  }
  /// Precondition: rank < size().
  void erase_at(std::size_t rank) {
    expects(rank < size());
    by_rank locator{rank};
    remove(locator);
  }

  /// Removes and returns the first `count` entries in O(log n). Precondition: count <= size().
  tree split_front(std::size_t count) {
    expects(count <= size());
    tree front;
    if (count == size()) {
      std::swap(front.root_, root_);
    } else if (count > 0) {
      front.root_ = split_front(root_, count);
      front.collapse_root();
      collapse_root();
    }
    return front;
  }

  /// The reverse of `split_front`, in O(log n). Precondition: all keys of `tail` are greater than these.
  void append(tree tail) requires(!has_sums) {
    if (empty())
      std::swap(root_, tail.root_);
    if (tail.empty())
      return;
    const auto own_height = root_.height();
    const auto tail_height = tail.root_.height();
    if (own_height == tail_height) {
      separator_type separator(tail.root_.front().sort_key());
      add_root({std::move(separator), std::move(tail.root_)});
      merge(root_.children, 0);
      return collapse_root();
    }
    const bool is_tail_taller = tail_height > own_height;
    if (is_tail_taller)
      std::swap(root_, tail.root_);
    const auto levels = is_tail_taller ? tail_height - own_height : own_height - tail_height;
    if (auto sibling = attach(root_, levels, std::move(tail.root_), is_tail_taller))
      add_root(std::move(*sibling));
  }

  /// Calls `callback` with each entry, in order. Unlike an iterator, it also works on a weighted tree.
  template <class F>
  void for_each(F callback) const {
    root_.for_each(callback);
  }

  // ---- Weighted trees

  struct position {
    const Value& value;
    std::size_t offset; ///< of the rank within the value
  };
  /// Precondition: rank < size().
  position locate(std::size_t rank) const requires is_weighted {
    expects(rank < size());
    by_rank locator{rank};
    const subtree* node = &root_;
    while (!node->children.empty())
      node = &node->children[locator.index_in(node->children)].node;
    const auto index = locator.index_in(node->entries);
    return {node->entries[index].value, locator.rank};
  }
  /// Calls `callback(value, offset)`, which may change the value and its weight. Precondition: rank < size().
  template <class F>
  void update_at(std::size_t rank, F callback) requires is_weighted {
    expects(rank < size());
    by_rank locator{rank};
    auto with_offset = [&](Value& value) { callback(value, locator.rank); };
    update(root_, locator, with_offset);
  }
  /// Calls `callback(value)`, which may change the value and its weight. Precondition: the key exists.
  template <class F>
  void update(const Key& key, F callback) requires is_weighted {
    by_key<Key> locator{key};
    update(root_, locator, callback);
  }
  /// Binary search. Returns the rank of the first value for which `is_before` is false.
  template <class Predicate>
  std::size_t partition_point(Predicate is_before) const {
    const subtree* node = &root_;
    std::size_t before = 0;
    while (!node->children.empty()) {
      const auto* const next =
          std::partition_point(node->children.begin() + 1, node->children.end(),
                               [&](const child& branch) { return is_before(branch.node.front().value); });
      before += count(std::span(node->children.begin(), next - 1));
      node = &(next - 1)->node;
    }
    const auto* const end =
        std::partition_point(node->entries.begin(), node->entries.end(),
                             [&](const entry& stored) { return is_before(stored.value); });
    return before + count(std::span(node->entries.begin(), end));
  }

  // ---- Iteration

  /// Valid until the tree changes.
  class iterator {
   public:
    using difference_type = std::ptrdiff_t;
    using value_type = entry;

    iterator() = default;
    iterator(const tree* owner, std::size_t rank) : tree_(owner), rank_(rank) { locate(); }

    const entry& operator*() const { return *current_; }
    const entry* operator->() const { return current_; }
    std::size_t rank() const { return rank_; }
    iterator& operator++() {
      ++rank_;
      if (++current_ == end_)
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
      if (current_ == begin_) {
        locate();
      } else {
        --current_;
      }
      return *this;
    }
    bool operator==(const iterator& other) const { return rank_ == other.rank_; }

   private:
    void locate() {
      static_assert(!is_weighted);
      current_ = begin_ = end_ = nullptr;
      if (rank_ >= tree_->size())
        return;
      const subtree* node = &tree_->root_;
      by_rank locator{rank_};
      while (!node->children.empty())
        node = &node->children[locator.index_in(node->children)].node;
      begin_ = node->entries.begin();
      end_ = node->entries.end();
      current_ = begin_ + locator.rank;
    }

    const tree* tree_ = nullptr;
    std::size_t rank_ = 0;
    const entry* current_ = nullptr;
    const entry* begin_ = nullptr; ///< bounds of the current leaf
    const entry* end_ = nullptr;
  };

  iterator begin() const { return {this, 0}; }
  iterator end() const { return {this, size()}; }
  iterator iterator_at(std::size_t rank) const { return {this, rank}; }
  /// The first entry that is not less than `key`.
  template <class K>
  iterator lower_bound(const K& key) const {
    return {this, rank(key)};
  }

  /// Frees about one leaf from the end, passing each value to `callback` first. A subtree shared with a copy
  /// is only released. Returns the number of entries removed.
  template <class F>
  std::size_t free_step(F callback) {
    const auto before = size();
    if (!free_step(root_, callback))
      root_ = {};
    return before - size();
  }

 private:
  /// Maximum entries per leaf, or children per inner node. With its header, a full node fills a size class.
  static constexpr std::size_t max_fanout = 31;

  struct child;
  /// A leaf has entries, and an inner node has children. Only an empty tree has neither.
  struct subtree {
    std::size_t count = 0;
    cow_array<entry> entries;
    cow_array<child> children;
    [[no_unique_address]] sum_type sum{};

    /// Call after entries or children have moved between nodes.
    void update_sum() {
      if constexpr (has_sums) {
        sum = {};
        for (const auto& stored : entries)
          sum += stored.value.summand();
        for (const auto& branch : children)
          sum += branch.node.sum;
      }
    }
    const entry& front() const { return children.empty() ? entries[0] : children[0].node.front(); }
    std::size_t height() const { return children.empty() ? 0 : 1 + children[0].node.height(); }
    template <class F>
    void for_each(F& callback) const {
      for (const auto& stored : entries)
        callback(stored);
      for (const auto& branch : children)
        branch.node.for_each(callback);
    }
    void prefetch() const { entries.prefetch(is_weighted ? max_fanout : count); }
    std::size_t node_size() const { return children.empty() ? entries.size() : children.size(); }
  };
  struct child {
    /// A lower bound for this subtree, greater than all keys in its left siblings. Unused in a node's first
    /// child.
    [[no_unique_address]] separator_type separator;
    subtree node;
  };

  /// The locators `by_key` and `by_rank` select the child or entry at each level of a descent.
  template <class K>
  struct by_key {
    const K& key;

    std::size_t index_in(const cow_array<child>& children) const {
      const auto* const found =
          std::partition_point(children.begin() + 1, children.end(),
                               [this](const child& candidate) { return candidate.separator <= key; });
      return static_cast<std::size_t>(found - children.begin()) - 1;
    }
    std::size_t index_in(const cow_array<entry>& entries) const {
      const auto* const found =
          std::partition_point(entries.begin(), entries.end(),
                               [this](const entry& candidate) { return candidate.sort_key() < key; });
      return static_cast<std::size_t>(found - entries.begin());
    }
    bool selects(const cow_array<entry>& entries, std::size_t index) const {
      return index < entries.size() && (entries[index].sort_key() <=> key) == 0;
    }
    /// Binary search in a leaf. Returns null if not found.
    const entry* find(const cow_array<entry>& entries) const {
      const auto* low = entries.begin();
      for (auto remaining = entries.size(); remaining > 0;) {
        const auto half = remaining / 2;
        const auto order = low[half].sort_key() <=> key;
        if (order == 0)
          return low + half;
        if (order < 0)
          low += half + 1;
        remaining = order < 0 ? remaining - half - 1 : half;
      }
      return nullptr;
    }
  };
  struct by_rank {
    std::size_t rank;

    std::size_t index_in(const cow_array<child>& children) {
      std::size_t index = 0;
      for (; index + 1 < children.size() && rank >= children[index].node.count; ++index)
        rank -= children[index].node.count;
      return index;
    }
    std::size_t index_in(const cow_array<entry>& entries) {
      if constexpr (!is_weighted)
        return rank;
      std::size_t index = 0;
      for (; index < entries.size() && rank >= weight(entries[index]); ++index)
        rank -= weight(entries[index]);
      return index;
    }
  };

  struct at_end {
    static std::size_t index_in(const cow_array<child>& children) { return children.size() - 1; }
    static std::size_t index_in(const cow_array<entry>& entries) { return entries.size(); }
    static bool selects(const cow_array<entry>&, std::size_t) { return false; }
  };

  static std::size_t weight(const entry& stored) { return Weight{}(stored.value); }

  template <class Locator>
  static std::size_t index_of_existing(const cow_array<entry>& entries, Locator& locator) {
    const auto index = locator.index_in(entries);
    if constexpr (!std::is_same_v<Locator, by_rank>)
      expects(locator.selects(entries, index));
    return index;
  }

  template <class Locator, class F>
  static void update(subtree& node, Locator& locator, F& callback) {
    if (node.children.empty()) {
      auto& stored = node.entries.mutate(index_of_existing(node.entries, locator));
      node.count -= weight(stored);
      callback(stored.value);
      node.count += weight(stored);
      return;
    }
    auto& child_node = node.children.mutate(locator.index_in(node.children)).node;
    node.count -= child_node.count;
    update(child_node, locator, callback);
    node.count += child_node.count;
  }

  template <class Locator>
  void insert_into(Locator& locator, entry new_entry) {
    if (auto sibling = insert_into(root_, locator, std::move(new_entry)))
      add_root(std::move(*sibling));
  }
  /// Makes the root the left sibling of this node.
  void add_root(child sibling) {
    subtree new_root;
    new_root.count = root_.count + sibling.node.count;
    new_root.children.insert(0, {separator_type{}, std::move(root_)});
    new_root.children.insert(1, std::move(sibling));
    new_root.update_sum();
    root_ = std::move(new_root);
  }
  /// Makes `added` the first or last descendant that is `levels` below the node. Returns the new right
  /// sibling if the node had to be split.
  static std::optional<child> attach(subtree& node, std::size_t levels, subtree added, bool is_first) {
    node.count += added.count;
    const auto index = is_first ? 0 : node.children.size() - 1;
    auto& edge = node.children.mutate(index);
    if (levels > 1) {
      auto sibling = attach(edge.node, levels - 1, std::move(added), is_first);
      return sibling ? insert_into(node, node.children, index + 1, std::move(*sibling)) : std::nullopt;
    }
    if (is_first)
      edge.separator = separator_type(edge.node.front().sort_key());
    separator_type separator(added.front().sort_key());
    return insert_into(node, node.children, is_first ? 0 : index + 1,
                       child{std::move(separator), std::move(added)});
  }
  /// Returns the new right sibling if the node had to be split.
  template <class Locator>
  static std::optional<child> insert_into(subtree& node, Locator& locator, entry new_entry) {
    node.count += weight(new_entry);
    if constexpr (has_sums)
      node.sum += new_entry.value.summand();
    if (node.children.empty()) {
      const auto index = locator.index_in(node.entries);
      if constexpr (!std::is_same_v<Locator, by_rank>)
        expects(!locator.selects(node.entries, index));
      return insert_into(node, node.entries, index, std::move(new_entry));
    }
    const auto index = locator.index_in(node.children);
    auto sibling = insert_into(node.children.mutate(index).node, locator, std::move(new_entry));
    return sibling ? insert_into(node, node.children, index + 1, std::move(*sibling)) : std::nullopt;
  }
  template <class T>
  static std::optional<child> insert_into(subtree& node, cow_array<T>& slots, std::size_t index, T element) {
    if (slots.size() < max_fanout) {
      slots.insert(index, std::move(element));
      return {};
    }
    // Sequential insertion at either end is common. Splitting at that end keeps the nodes full.
    const auto middle = index == 0 || index == max_fanout ? index : max_fanout / 2;
    auto tail = slots.split_off(middle);
    if (index < middle || index == 0) {
      slots.insert(index, std::move(element));
    } else {
      tail.insert(index - middle, std::move(element));
    }
    node.count = count(slots);
    subtree right;
    right.count = count(tail);
    auto separator = separator_between(slots, tail);
    auto& right_slots = slots_of(right, tail);
    right_slots = std::move(tail);
    node.update_sum();
    right.update_sum();
    return child{std::move(separator), std::move(right)};
  }
  static cow_array<entry>& slots_of(subtree& node, const cow_array<entry>&) { return node.entries; }
  static cow_array<child>& slots_of(subtree& node, const cow_array<child>&) { return node.children; }
  static separator_type separator_between(const cow_array<entry>& left, const cow_array<entry>& right) {
    if constexpr (has_partial_keys)
      if (left[left.size() - 1].key != right[0].key)
        return right[0].key.lower_bound();
    return separator_type(right[0].sort_key());
  }
  static const separator_type& separator_between(const cow_array<child>&, const cow_array<child>& right) {
    return right[0].separator;
  }
  static std::size_t count(std::span<const entry> entries) {
    std::size_t sum = 0;
    for (const auto& stored : entries)
      sum += weight(stored);
    return sum;
  }
  static std::size_t count(std::span<const child> children) {
    std::size_t sum = 0;
    for (const auto& branch : children)
      sum += branch.node.count;
    return sum;
  }

  template <class Locator>
  entry remove(Locator& locator) {
    auto removed = remove(root_, locator);
    collapse_root();
    if (root_.count == 0)
      root_ = {};
    return removed;
  }
  /// Reduces the height while the root has a single child.
  void collapse_root() {
    while (root_.children.size() == 1) {
      auto only_child = root_.children[0].node;
      root_ = std::move(only_child);
    }
  }
  template <class Locator>
  static entry remove(subtree& node, Locator& locator) {
    if (node.children.empty()) {
      const auto index = index_of_existing(node.entries, locator);
      node.count -= weight(node.entries[index]);
      auto removed = std::move(node.entries.mutate(index));
      node.entries.erase(index);
      if constexpr (has_sums)
        node.sum -= removed.value.summand();
      return removed;
    }
    const auto index = locator.index_in(node.children);
    node.count -= node.children[index].node.count;
    auto removed = remove(node.children.mutate(index).node, locator);
    node.count += node.children[index].node.count;
    if constexpr (has_sums)
      node.sum -= removed.value.summand();
    if (node.children[index].node.count == 0) {
      node.children.erase(index);
    } else if (node.children[index].node.node_size() < max_fanout / 4) {
      if (!merge(node.children, index) && index > 0)
        merge(node.children, index - 1);
    }
    return removed;
  }
  /// Merges a child with its right sibling if the result is at most three-quarters full.
  static bool merge(cow_array<child>& children, std::size_t index) {
    if (index + 1 == children.size() ||
        children[index].node.node_size() + children[index + 1].node.node_size() > max_fanout / 4 * 3)
      return false;
    auto right = std::move(children.mutate(index + 1));
    children.erase(index + 1);
    auto& left = children.mutate(index).node;
    left.count += right.node.count;
    left.entries.append(std::move(right.node.entries));
    if (!right.node.children.empty())
      right.node.children.mutate(0).separator =
          right.separator; // no longer a first child, so it needs a separator
    left.children.append(std::move(right.node.children));
    left.update_sum();
    return true;
  }

  /// Precondition: 0 < count < node.count.
  static subtree split_front(subtree& node, std::size_t count) {
    expects(count > 0 && count < node.count);
    subtree front;
    front.count = count;
    node.count -= count;
    by_rank locator{count};
    if (node.children.empty()) {
      auto rest = node.entries.split_off(locator.index_in(node.entries));
      front.entries = std::exchange(node.entries, std::move(rest));
    } else {
      auto rest = node.children.split_off(locator.index_in(node.children));
      front.children = std::exchange(node.children, std::move(rest));
      if (locator.rank > 0) { // the split point is inside this child
        auto child_node = split_front(node.children.mutate(0).node, locator.rank);
        front.children.insert(front.children.size(), {node.children[0].separator, std::move(child_node)});
      }
    }
    front.update_sum();
    node.update_sum();
    return front;
  }

  /// Returns whether the subtree still has entries.
  template <class F>
  static bool free_step(subtree& node, F& callback) {
    if (node.entries.is_shared() || node.children.is_shared() || node.count == 0)
      return false;
    if (node.children.empty()) {
      for (std::size_t index = 0; index < node.entries.size(); ++index)
        callback(node.entries.mutate(index).value);
      return false;
    }
    const auto last = node.children.size() - 1;
    auto& child_node = node.children.mutate(last).node;
    const auto before = child_node.count;
    if (free_step(child_node, callback)) {
      node.count -= before - child_node.count;
      return true;
    }
    node.count -= before;
    node.children.erase(last);
    return !node.children.empty();
  }

  subtree root_;
};

/// A longer key ends its run. With colliding hashes, a run of such keys would take long to compare.
inline constexpr std::size_t max_key_bytes_in_run = 256;

/// How many scattered entries a loader sorts before it inserts them into a tree of this size. The limit
/// bounds its extra memory, and the time for one run.
constexpr std::size_t sorted_run_length(std::size_t tree_size) {
  return std::clamp<std::size_t>(tree_size / 8, 1 << 10, 1 << 17);
}

} // namespace troupe::store
