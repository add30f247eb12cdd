#pragma once
// A short sequence of strings in one allocation: a small collection, or a block of a list or stream.

#include "server/store/precondition.hpp"
#include "server/store/types/allocation.hpp"

#include <cstdint>
#include <new>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::store {

/// Serves the purpose of Redis's listpack, with another layout: a reference count, the 16-bit offset of each
/// element, and the bytes of all elements. Access by index is O(1), and a change is O(total size).
///
/// Copies share the allocation until one is modified; the reference count is not thread-safe. The capacity is
/// always the size class of the contents. A change invalidates all views, so its arguments must not point
/// into the same listpack.
class listpack {
 public:
  /// Every element must start at or before this offset. The last element can therefore have any size.
  static constexpr std::size_t max_offset = UINT16_MAX;
  /// The allocation size, before rounding, for `count` elements with a total of `data_bytes`.
  static constexpr std::size_t packed_size(std::size_t count, std::size_t data_bytes) {
    return sizeof(header) + count * sizeof(offset_type) + data_bytes;
  }

  listpack() = default;
  listpack(const listpack& other) noexcept
      : header_(other.header_), data_bytes_(other.data_bytes_), size_(other.size_) {
    if (header_)
      ++header_->ref_count;
  }
  listpack(listpack&& other) noexcept { swap(other); }
  listpack& operator=(listpack other) noexcept {
    swap(other);
    return *this;
  }
  ~listpack() { release(); }

  std::size_t size() const { return size_; }
  /// The total size of the elements.
  std::size_t data_bytes() const { return data_bytes_; }
  std::size_t heap_bytes() const { return size_ == 0 ? 0 : allocation_size(packed_size(size_, data_bytes_)); }
  bool is_shared() const { return header_ && header_->ref_count > 1; }
  bool shares_with(const listpack& other) const { return header_ == other.header_; }
  std::string_view operator[](std::size_t index) const {
    expects(index < size());
    const std::size_t begin = offsets()[index];
    return {data() + begin, offset_of(index + 1) - begin};
  }
  /// Linear search. Returns the index of the first match, or size().
  /// @param stride  compares only the elements whose index is a multiple of this
  /// @param prefix  ignores this many bytes at the start of each element
  std::size_t find(std::string_view wanted, std::size_t stride = 1, std::size_t prefix = 0) const;
  /// Binary search. Returns the index of the first element for which `is_before` is false.
  template <class Predicate>
  std::size_t partition_point(Predicate is_before) const {
    std::size_t low = 0;
    for (auto high = size(); low < high;) {
      const auto middle = (low + high) / 2;
      if (is_before((*this)[middle]))
        low = middle + 1;
      else
        high = middle;
    }
    return low;
  }

  void insert(std::size_t index, std::span<const std::string_view> elements) { splice(index, 0, elements); }
  void insert(std::size_t index, std::string_view element) { splice(index, 0, {&element, 1}); }
  void replace(std::size_t index, std::string_view element) { splice(index, 1, {&element, 1}); }
  void erase(std::size_t index, std::size_t count = 1) { splice(index, count, {}); }
  /// Appends the elements of `source` from `first` to its end.
  void append(const listpack& source, std::size_t first = 0);

 private:
  using offset_type = std::uint16_t;
  struct header {
    std::uint32_t ref_count;
  };

  offset_type* offsets() const { return reinterpret_cast<offset_type*>(header_ + 1); }
  char* data() const { return reinterpret_cast<char*>(offsets() + size_); }
  std::size_t offset_of(std::size_t index) const { return index < size_ ? offsets()[index] : data_bytes_; }
  /// Precondition: nothing is removed, or nothing is inserted, or the number of elements stays the same.
  void splice(std::size_t index, std::size_t removed, std::span<const std::string_view> inserted);
  void release() {
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDelete): the analyzer does not track reference counts
    if (header_ && --header_->ref_count == 0)
      ::operator delete(header_);
  }
  void swap(listpack& other) noexcept {
    std::swap(header_, other.header_);
    std::swap(data_bytes_, other.data_bytes_);
    std::swap(size_, other.size_);
  }

  header* header_ = nullptr; ///< null if there are no elements
  std::uint32_t data_bytes_ = 0;
  std::uint16_t size_ = 0;
};

/// What it takes to get an old listpack back from a newer one. After a few changes it is small, because it
/// stores only the elements that the newer one lacks.
class listpack_difference {
 public:
  listpack_difference(const listpack& old, const listpack& newer);

  /// Returns the old listpack. Precondition: `newer` has the same elements as in the constructor.
  listpack restore(const listpack& newer) const;
  std::size_t heap_bytes() const { return runs_.capacity() * sizeof(run) + removed_.heap_bytes(); }

 private:
  /// Consecutive elements of the newer listpack, or of `removed_`.
  struct run {
    bool is_removed;
    std::uint16_t first;
    std::uint16_t count;
  };

  void add(bool is_removed, std::size_t index);

  std::vector<run> runs_; ///< together they are the old listpack
  listpack removed_;
};

} // namespace troupe::store
