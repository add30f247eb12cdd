#pragma once
// A small copy-on-write array, used for tree nodes.

#include "server/store/types/allocation.hpp"
#include "server/store/types/prefetch.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>

namespace troupe::store {

/// Copies share their elements until one is modified. The reference count is not thread-safe.
template <class T>
class cow_array {
 public:
  cow_array() = default;
  cow_array(const cow_array& other) noexcept : header_(other.header_) {
    if (header_)
      ++header_->ref_count;
  }
  cow_array(cow_array&& other) noexcept : header_(std::exchange(other.header_, nullptr)) {}
  cow_array& operator=(cow_array other) noexcept {
    std::swap(header_, other.header_);
    return *this;
  }
  ~cow_array() {
    if (header_ && --header_->ref_count == 0) {
      std::destroy_n(elements(), size());
      ::operator delete(header_);
    }
  }

  std::size_t size() const { return header_ ? header_->size : 0; }
  bool empty() const { return size() == 0; }
  /// Prefetches `count` elements. `count` may exceed the size.
  void prefetch(std::size_t count) const {
    if (header_)
      store::prefetch(header_, sizeof(header) + count * sizeof(T));
  }
  bool is_shared() const { return header_ && header_->ref_count > 1; }
  const T* begin() const { return elements(); }
  const T* end() const { return elements() + size(); }
  const T& operator[](std::size_t index) const { return elements()[index]; }

  /// Unshares the array and returns the element for modification.
  T& mutate(std::size_t index) {
    reserve_unique(size());
    return elements()[index];
  }
  void insert(std::size_t index, T element) {
    const auto old_size = size();
    reserve_unique(old_size + 1);
    T* const data = elements();
    if (index == old_size) {
      new (data + index) T(std::move(element));
    } else {
      new (data + old_size) T(std::move(data[old_size - 1]));
      std::move_backward(data + index, data + old_size - 1, data + old_size);
      data[index] = std::move(element);
    }
    ++header_->size;
  }
  void erase(std::size_t index) {
    reserve_unique(size());
    T* const data = elements();
    std::move(data + index + 1, data + size(), data + index);
    std::destroy_at(data + --header_->size);
    if (!empty() && 2 * size() < header_->capacity) // memory accounting does not see spare capacity
      reallocate(size());
  }
  /// Removes and returns the elements from `index` to the end.
  cow_array split_off(std::size_t index) {
    cow_array tail;
    if (index == size())
      return tail;
    reserve_unique(size());
    tail.reserve_unique(size() - index);
    std::uninitialized_move(elements() + index, elements() + size(), tail.elements());
    std::destroy(elements() + index, elements() + size());
    tail.header_->size = static_cast<std::uint32_t>(size() - index);
    header_->size = static_cast<std::uint32_t>(index);
    reallocate(index);
    return tail;
  }
  void append(cow_array tail) {
    if (tail.empty())
      return;
    tail.reserve_unique(tail.size());
    reserve_unique(size() + tail.size());
    std::uninitialized_move(tail.elements(), tail.elements() + tail.size(), elements() + size());
    header_->size += tail.header_->size;
  }

 private:
  struct header {
    std::uint32_t ref_count;
    std::uint32_t size;
    std::size_t capacity;
  };

  T* elements() const { return header_ ? reinterpret_cast<T*>(header_ + 1) : nullptr; }

  /// Ensures exclusive ownership and a capacity of at least `min_capacity`.
  void reserve_unique(std::size_t min_capacity) {
    static_assert(alignof(T) <= alignof(std::max_align_t) && sizeof(header) % alignof(T) == 0);
    if (!header_ || header_->ref_count > 1 || header_->capacity < min_capacity)
      reallocate(min_capacity);
  }
  /// The capacity fills a size class. These grow geometrically, and waste less than doubling does.
  void reallocate(std::size_t min_capacity) {
    const auto old_size = size();
    const auto capacity =
        (allocation_size(sizeof(header) + min_capacity * sizeof(T)) - sizeof(header)) / sizeof(T);
    auto* new_header = static_cast<header*>(::operator new(sizeof(header) + capacity * sizeof(T)));
    *new_header = {1, static_cast<std::uint32_t>(old_size), capacity};
    T* const destination = reinterpret_cast<T*>(new_header + 1);
    if (is_shared()) {
      std::uninitialized_copy_n(elements(), old_size, destination);
    } else if (header_) {
      std::uninitialized_move_n(elements(), old_size, destination);
    }
    *this = cow_array();
    header_ = new_header;
  }

  header* header_ = nullptr;
};

} // namespace troupe::store
