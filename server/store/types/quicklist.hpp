#pragma once
// A sequence of strings of any length, stored as a tree of listpacks. Underlies lists and streams.

#include "server/store/types/listpack.hpp"
#include "server/store/types/tree.hpp"

namespace troupe::store {

/// Copying is O(1), and a change copies at most a path in the tree and two blocks. An element that is larger
/// than a block has one of its own, so changes to its neighbours never copy it.
///
/// Block boundaries depend on the history of changes and are not in snapshots, so no result may reveal them.
class quicklist {
  struct block_weight {
    std::size_t operator()(const listpack& block) const { return block.size(); }
  };
  using block_tree = tree<unit, listpack, block_weight>;

 public:
  std::size_t size() const { return blocks_.size(); }
  bool empty() const { return blocks_.empty(); }
  /// Precondition: index < size().
  std::string_view at(std::size_t index) const {
    expects(index < size());
    return *iterator_at(index);
  }
  /// Binary search. Returns the index of the first element for which `is_before` is false.
  template <class Predicate>
  std::size_t partition_point(Predicate is_before) const {
    const auto end = blocks_.partition_point([&](const listpack& block) { return is_before(block[0]); });
    if (end == 0)
      return 0;
    const auto& block = blocks_.locate(end - 1).value;
    return end - block.size() + block.partition_point(is_before);
  }

  /// Precondition: `element` does not point into this sequence.
  void insert(std::size_t index, std::string_view element);
  void erase(std::size_t index);
  /// These remove `count` elements at one end, and return the blocks that were removed whole, for lazy
  /// freeing. They read the sizes of the removed or of the remaining elements, whichever are fewer.
  quicklist trim_front(std::size_t count);
  quicklist trim_back(std::size_t count);

  /// Valid until the sequence changes.
  class iterator {
   public:
    using difference_type = std::ptrdiff_t;
    using value_type = std::string_view;

    iterator() = default;
    iterator(const block_tree& blocks, std::size_t rank) : blocks_(&blocks), rank_(rank) { locate(); }

    std::string_view operator*() const { return (*block_)[offset_]; }
    std::size_t rank() const { return rank_; }
    iterator& operator++() {
      ++rank_;
      if (++offset_ == block_->size())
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
      if (offset_-- == 0)
        locate();
      return *this;
    }
    bool operator==(const iterator& other) const { return rank_ == other.rank_; }

   private:
    void locate() {
      offset_ = 0;
      if (rank_ >= blocks_->size())
        return;
      const auto found = blocks_->locate(rank_);
      block_ = &found.value;
      offset_ = found.offset;
    }

    const block_tree* blocks_ = nullptr;
    std::size_t rank_ = 0;
    const listpack* block_ = nullptr;
    std::size_t offset_ = 0;
  };

  iterator begin() const { return {blocks_, 0}; }
  iterator end() const { return {blocks_, size()}; }
  iterator iterator_at(std::size_t index) const { return {blocks_, index}; }

  /// Estimated heap usage. Depends only on the sizes of the elements.
  std::size_t bytes() const;
  /// Frees some blocks; see tree::free_step. Returns how many, but at least 1.
  std::size_t free_step();

 private:
  /// Inserts into the block that contains `index`, before or after that element. Returns false if it is full.
  bool try_insert(std::size_t index, bool is_after, std::string_view element);
  /// Makes `index` the start of a block. Precondition: index < size().
  void split_at(std::size_t index);
  /// Joins the blocks that end and start at `boundary`, if both exist and fit into one.
  void try_merge(std::size_t boundary);
  std::size_t bytes_in_range(std::size_t first, std::size_t last) const;

  block_tree blocks_;
  std::size_t element_bytes_ = 0;
};

} // namespace troupe::store
