#pragma once
// The Redis string type.

#include "server/store/types/allocation.hpp"

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <utility>

namespace troupe::store {

/// A mutable byte string, shorter than 4 GiB. Compared to std::string, it is smaller, stores up to 23 bytes
/// inline, and grows by size class instead of doubling, so that its memory follows from its size.
///
/// Copies of a long string share its buffer until one is modified, so that a new TTL or name never copies the
/// value. The reference count is not thread-safe.
class byte_string {
 public:
  byte_string() = default;
  explicit byte_string(std::string_view bytes) { assign(bytes); }
  byte_string(const byte_string& other);
  byte_string(byte_string&& other) noexcept : rep_(std::exchange(other.rep_, {})) {}
  byte_string& operator=(byte_string other) noexcept {
    std::swap(rep_, other.rep_);
    return *this;
  }
  ~byte_string() {
    if (!is_inline())
      release();
  }

  std::size_t size() const { return is_inline() ? rep_.size : heap().size; }
  std::size_t capacity() const { return capacity_for(size()); }
  const char* data() const { return is_inline() ? rep_.data : heap().data; }
  char* data() {
    if (is_shared())
      *this = byte_string(view());
    return is_inline() ? rep_.data : heap().data;
  }
  char operator[](std::size_t index) const { return data()[index]; }
  char& operator[](std::size_t index) { return data()[index]; }
  std::string_view view() const { return {data(), size()}; }
  operator std::string_view() const { return view(); } // NOLINT(google-explicit-constructor): as std::string
  /// Estimated heap usage.
  std::size_t heap_bytes() const { return size() <= max_inline_size ? 0 : allocation_size(size()); }

  bool is_shared() const { return !is_inline() && heap().ref_count != nullptr && *heap().ref_count > 1; }
  /// Whether `resize` needs a larger or smaller buffer.
  bool reallocates_for(std::size_t new_size) const { return capacity_for(new_size) != capacity(); }

  /// Reuses the buffer if the size class stays the same. Precondition: `bytes` is not part of this string.
  void assign(std::string_view bytes);
  /// Truncates, or pads with zeros.
  void resize(std::size_t new_size);
  /// Pads with zeros to at least `min_size` bytes.
  void extend(std::size_t min_size) { resize(std::max(size(), min_size)); }
  /// Overwrites bytes from `offset`, and extends the string as needed.
  void write_at(std::size_t offset, std::string_view bytes);

 private:
  static constexpr std::size_t max_inline_size = 23;
  static constexpr unsigned char heap_tag = 255;

  struct heap_buffer {
    char* data;
    std::uint32_t* ref_count; ///< null until the first copy, so that other strings fill their size class
    std::uint32_t size;
  };

  /// Without its padding, which does not fit.
  static constexpr std::size_t heap_buffer_bytes = offsetof(heap_buffer, size) + sizeof(std::uint32_t);
  struct representation {
    alignas(heap_buffer) char data[max_inline_size] = {}; ///< the bytes, or a `heap_buffer`
    unsigned char size = 0;
  };

  static std::size_t capacity_for(std::size_t size) {
    return size <= max_inline_size ? max_inline_size : allocation_size(size);
  }
  /// The contents are unspecified.
  static byte_string with_size(std::size_t size);
  bool is_inline() const { return rep_.size != heap_tag; }
  heap_buffer heap() const {
    heap_buffer buffer{};
    std::memcpy(&buffer, rep_.data, heap_buffer_bytes);
    return buffer;
  }
  void set_heap(heap_buffer buffer) const {
    std::memcpy(rep_.data, &buffer, heap_buffer_bytes);
    rep_.size = heap_tag;
  }
  /// Precondition: the buffer has the capacity for this size.
  void set_size(std::size_t new_size);
  void release();

  mutable representation rep_; ///< the first copy adds the reference count
};

} // namespace troupe::store
