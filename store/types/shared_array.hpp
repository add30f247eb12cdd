#pragma once
// A small copy-on-write array, used for tree nodes.

#include "store/prefetch.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>

namespace troupe::kv {

/// Copies share their elements until one is modified. The reference count is not thread-safe.
template <class T>
class shared_array {
 public:
  shared_array() = default;
  shared_array(const shared_array& other) noexcept : head_(other.head_) {
    if (head_)
      ++head_->owners;
  }
  shared_array(shared_array&& other) noexcept : head_(std::exchange(other.head_, nullptr)) {}
  shared_array& operator=(shared_array other) noexcept {
    std::swap(head_, other.head_);
    return *this;
  }
  ~shared_array() {
    if (head_ && --head_->owners == 0) {
      std::destroy_n(elements(), size());
      ::operator delete(head_);
    }
  }

  std::size_t size() const { return head_ ? head_->size : 0; }
  bool empty() const { return size() == 0; }
  /// Prefetches `count` elements. `count` may exceed the size.
  void prefetch(std::size_t count) const {
    if (head_)
      kv::prefetch(head_, sizeof(head) + count * sizeof(T));
  }
  bool is_shared() const { return head_ && head_->owners > 1; }
  const T* begin() const { return elements(); }
  const T* end() const { return elements() + size(); }
  const T& operator[](std::size_t n) const { return elements()[n]; }

  /// Unshares the array and returns the element for modification.
  T& change(std::size_t n) {
    own(size());
    return elements()[n];
  }
  void insert(std::size_t n, T element) {
    const auto old_size = size();
    own(old_size + 1);
    T* const all = elements();
    if (n == old_size) {
      new (all + n) T(std::move(element));
    } else {
      new (all + old_size) T(std::move(all[old_size - 1]));
      std::move_backward(all + n, all + old_size - 1, all + old_size);
      all[n] = std::move(element);
    }
    ++head_->size;
  }
  void erase(std::size_t n) {
    own(size());
    T* const all = elements();
    std::move(all + n + 1, all + size(), all + n);
    std::destroy_at(all + --head_->size);
  }
  /// Removes and returns the elements from `index` to the end.
  shared_array cut(std::size_t n) {
    shared_array tail;
    if (n == size())
      return tail;
    own(size());
    tail.own(size() - n);
    std::uninitialized_move(elements() + n, elements() + size(), tail.elements());
    std::destroy(elements() + n, elements() + size());
    tail.head_->size = static_cast<std::uint32_t>(size() - n);
    head_->size = static_cast<std::uint32_t>(n);
    return tail;
  }
  void append(shared_array tail) {
    if (tail.empty())
      return;
    tail.own(tail.size());
    own(size() + tail.size());
    std::uninitialized_move(tail.elements(), tail.elements() + tail.size(), elements() + size());
    head_->size += tail.head_->size;
  }

 private:
  struct head {
    std::uint32_t owners;
    std::uint32_t size;
    std::size_t capacity;
  };

  T* elements() const { return reinterpret_cast<T*>(head_ + 1); }

  /// Ensures exclusive ownership and a capacity of at least `min_capacity`.
  void own(std::size_t wanted) {
    static_assert(alignof(T) <= alignof(std::max_align_t) && sizeof(head) % alignof(T) == 0);
    if (head_ && head_->owners == 1 && head_->capacity >= wanted)
      return;
    const auto old_size = size();
    // Grow geometrically.
    const auto capacity = wanted > old_size && old_size > 0 ? std::max(wanted, 2 * old_size) : wanted;
    auto* fresh = static_cast<head*>(::operator new(sizeof(head) + capacity * sizeof(T)));
    *fresh = {1, static_cast<std::uint32_t>(old_size), capacity};
    T* const to = reinterpret_cast<T*>(fresh + 1);
    if (is_shared()) {
      std::uninitialized_copy_n(elements(), old_size, to);
    } else if (head_) {
      std::uninitialized_move_n(elements(), old_size, to);
    }
    *this = shared_array();
    head_ = fresh;
  }

  head* head_ = nullptr;
};

} // namespace troupe::kv
