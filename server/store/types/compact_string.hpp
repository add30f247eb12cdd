#pragma once
// A 16-byte string for keys and elements, of which a keyspace holds millions.

#include "server/store/precondition.hpp"
#include "server/store/types/allocation.hpp"
#include "server/store/types/prefetch.hpp"

#include <algorithm>
#include <compare>
#include <cstdint>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

namespace troupe::store {

/// An immutable byte string. Up to 15 bytes are stored inline. Longer strings are reference-counted, without
/// thread safety.
class compact_string {
 public:
  compact_string() = default;
  /// Precondition: shorter than 4 GiB.
  explicit compact_string(std::string_view bytes) {
    if (bytes.size() <= max_inline_size) {
      std::copy(bytes.begin(), bytes.end(), rep_.data);
      rep_.size = static_cast<unsigned char>(bytes.size());
      return;
    }
    expects(bytes.size() <= UINT32_MAX);
    auto* allocation = static_cast<block*>(::operator new(sizeof(block) + bytes.size()));
    allocation->ref_count = 1;
    allocation->size = static_cast<std::uint32_t>(bytes.size());
    std::memcpy(allocation + 1, bytes.data(), bytes.size());
    std::memcpy(rep_.data, &allocation, sizeof(void*));
    rep_.size = heap_tag;
  }
  compact_string(const compact_string& other) noexcept : rep_(other.rep_) {
    if (rep_.size == heap_tag)
      ++heap_block()->ref_count;
  }
  compact_string(compact_string&& other) noexcept : rep_(std::exchange(other.rep_, {})) {}
  compact_string& operator=(compact_string other) noexcept {
    std::swap(rep_, other.rep_);
    return *this;
  }
  ~compact_string() {
    if (rep_.size == heap_tag && --heap_block()->ref_count == 0)
      ::operator delete(heap_block());
  }

  std::string_view view() const {
    if (rep_.size != heap_tag)
      return {rep_.data, rep_.size};
    return {reinterpret_cast<const char*>(heap_block() + 1), heap_block()->size};
  }
  std::size_t size() const { return rep_.size != heap_tag ? rep_.size : heap_block()->size; }
  void prefetch() const {
    if (rep_.size == heap_tag)
      store::prefetch(heap_block());
  }
  /// Estimated heap usage; 0 for an inline string.
  std::size_t heap_bytes() const { return heap_bytes_for(size()); }
  static constexpr std::size_t heap_bytes_for(std::size_t size) {
    return size <= max_inline_size ? 0 : allocation_size(sizeof(block) + size);
  }

  friend bool operator==(const compact_string& a, const compact_string& b) {
    return a.shares_with(b) || a.view() == b.view();
  }
  friend std::strong_ordering operator<=>(const compact_string& a, const compact_string& b) {
    return a.shares_with(b) ? std::strong_ordering::equal : a.view() <=> b.view();
  }

 private:
  struct block {
    std::uint32_t ref_count;
    std::uint32_t size; ///< the length of the data after this header
  };
  static constexpr std::size_t max_inline_size = 15;
  static constexpr unsigned char heap_tag = 255;

  /// A consumer's name can have megabytes, and is looked up for each of its pending entries.
  bool shares_with(const compact_string& other) const {
    return rep_.size == heap_tag && other.rep_.size == heap_tag && heap_block() == other.heap_block();
  }

  block* heap_block() const {
    block* allocation = nullptr;
    std::memcpy(&allocation, rep_.data, sizeof(void*));
    return allocation;
  }

  /// A single struct, so that a move is one 16-byte copy. Every tree insertion moves several strings.
  struct representation {
    alignas(void*) char data[max_inline_size] = {}; ///< the bytes, or a pointer to the heap block
    unsigned char size = 0;
  };
  representation rep_;
};
static_assert(sizeof(compact_string) == 16);

} // namespace troupe::store
