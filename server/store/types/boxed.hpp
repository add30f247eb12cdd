#pragma once
// An optional heap-allocated object with value semantics. Keeps large types from inflating every item.

#include "server/store/types/allocation.hpp"

#include <memory>
#include <utility>

namespace troupe::store {

template <class T>
class boxed {
 public:
  static constexpr std::size_t heap_bytes = allocation_size(sizeof(T));

  boxed() = default; ///< empty
  explicit boxed(T val) : ptr_(new T(std::move(val))) {}
  boxed(const boxed& other) : ptr_(other ? new T(*other) : nullptr) {}
  boxed(boxed&&) noexcept = default;
  boxed& operator=(boxed other) noexcept {
    std::swap(ptr_, other.ptr_);
    return *this;
  }
  ~boxed() = default;

  explicit operator bool() const { return ptr_ != nullptr; }
  const T& operator*() const { return *ptr_; }
  T& operator*() { return *ptr_; }
  const T* operator->() const { return ptr_.get(); }
  T* operator->() { return ptr_.get(); }

 private:
  std::unique_ptr<T> ptr_;
};

} // namespace troupe::store
