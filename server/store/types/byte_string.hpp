#pragma once
// The Redis string type.

#include "server/store/types/allocation.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <utility>

namespace troupe::store {

/// The length up to which commands can address a string: the Redis default for `proto-max-bulk-len`.
inline constexpr std::size_t max_string_bytes = std::size_t{512} << 20;
/// The longest string. As in Redis, BITFIELD checks only where a field begins, and a field has up to 64 bits.
inline constexpr std::size_t max_stored_string_bytes = max_string_bytes + sizeof(std::int64_t);

/// A mutable byte string, shorter than 4 GiB. It stores up to 23 bytes inline, and up to `page_bytes` in one
/// buffer, which grows by size class instead of doubling. A longer string is a tree of pages, each of which
/// is such a short string. It is therefore read in pieces, and no change reallocates more than a page.
///
/// Copying is O(1). Copies share a buffer or a page until one of them modifies it. The reference counts are
/// not thread-safe.
class byte_string {
 public:
  static constexpr std::string_view type_name = "string";
  /// The largest of jemalloc's small size classes; each larger allocation costs 4 KiB more than its class.
  /// What the larger classes leave after whole pages is again a class, so `heap_bytes` covers the pages.
  static constexpr std::size_t page_bytes = 14 << 10;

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
  /// The share of `used_memory`, which is that of a single allocation. It is part of the log's semantics.
  std::size_t heap_bytes() const { return heap_bytes_for(size()); }
  static constexpr std::size_t heap_bytes_for(std::size_t size) {
    return size <= max_inline_size ? 0 : allocation_size(size);
  }

  /// The bytes from `offset` to the end of their page. Empty if the string is not longer than `offset`.
  std::string_view piece_at(std::size_t offset) const {
    if (offset >= size())
      return {};
    return is_paged() ? page_at(offset).flat().substr(offset % page_bytes) : flat().substr(offset);
  }
  /// The whole string, unless it is longer than `page_bytes`.
  std::string_view first_page() const { return piece_at(0); }
  /// Calls `callback` with the pieces that make up `count` bytes from `offset`, or the rest of the string.
  template <class F>
  void for_each_piece(std::size_t offset, std::size_t count, F callback) const {
    while (count > 0 && offset < size()) {
      const auto piece = piece_at(offset).substr(0, count);
      callback(piece);
      offset += piece.size();
      count -= piece.size();
    }
  }
  /// A contiguous copy. A command must announce a large one to its meter.
  std::string substr(std::size_t offset, std::size_t count = std::string::npos) const;
  bool operator==(std::string_view bytes) const;

  /// Like `piece_at`, but copies the page first if it is shared. Precondition: offset < size().
  std::span<char> mutable_piece_at(std::size_t offset);
  /// Whether a write at `offset`, or at the end if that comes first, would copy a buffer or a page. It may
  /// copy a path of the tree to find that out.
  bool is_shared_at(std::size_t offset);

  /// Reuses the buffer or the pages if possible. Precondition: `bytes` is not part of this string.
  void assign(std::string_view bytes);
  /// Truncates, or pads with zeros.
  void resize(std::size_t new_size);
  /// Pads with zeros to at least `min_size` bytes.
  void extend(std::size_t min_size) { resize(std::max(size(), min_size)); }
  /// Overwrites bytes from `offset`, and extends the string as needed.
  void write_at(std::size_t offset, std::string_view bytes);

  /// 0 for a short string.
  std::size_t page_count() const { return is_paged() ? pages_for(size()) : 0; }
  /// Frees some pages from the end, and returns their number; see tree::free_step.
  std::size_t free_step();

 private:
  static constexpr std::size_t max_inline_size = 23;
  static constexpr unsigned char paged_tag = 254;
  static constexpr unsigned char buffer_tag = 255;

  /// Has at least two pages, and all but the last are full.
  struct page_table;

  struct heap_buffer {
    void* data;               ///< the bytes, or a `page_table` that only this string owns
    std::uint32_t* ref_count; ///< null until the first copy, so that the bytes fill their size class
    std::uint32_t size;
  };

  /// Without its padding, which does not fit.
  static constexpr std::size_t heap_buffer_bytes = offsetof(heap_buffer, size) + sizeof(std::uint32_t);
  struct representation {
    alignas(heap_buffer) char data[max_inline_size] = {}; ///< the bytes, or a `heap_buffer`
    unsigned char size = 0;                               ///< or a tag
  };

  static std::size_t capacity_for(std::size_t size) {
    return size <= max_inline_size ? max_inline_size : allocation_size(size);
  }
  static std::size_t pages_for(std::size_t size) { return (size + page_bytes - 1) / page_bytes; }
  /// The contents are unspecified. Precondition: size <= page_bytes.
  static byte_string with_size(std::size_t size);

  bool is_inline() const { return rep_.size <= max_inline_size; }
  bool is_paged() const { return rep_.size == paged_tag; }
  heap_buffer heap() const {
    heap_buffer buffer{};
    std::memcpy(&buffer, rep_.data, heap_buffer_bytes);
    return buffer;
  }
  void set_heap(heap_buffer buffer, unsigned char tag) const {
    std::memcpy(rep_.data, &buffer, heap_buffer_bytes);
    rep_.size = tag;
  }
  /// Precondition: the buffer or the pages have this size.
  void set_size(std::size_t new_size);
  /// Like `resize`, but leaves the new bytes unspecified.
  void resize_for_overwrite(std::size_t new_size);
  void fill_with_zeros(std::size_t begin, std::size_t end);
  void release();

  // ---- For a string that is not paged

  char* flat_data() const { return is_inline() ? rep_.data : static_cast<char*>(heap().data); }
  std::string_view flat() const { return {flat_data(), size()}; }
  bool is_shared() const { return !is_inline() && heap().ref_count != nullptr && *heap().ref_count > 1; }
  bool can_reuse_buffer(std::size_t new_size) const {
    return capacity_for(new_size) == capacity_for(size()) && !is_shared();
  }
  void resize_buffer(std::size_t new_size);
  void become_first_page();

  // ---- For a paged string

  page_table& pages() const;
  const byte_string& page_at(std::size_t offset) const;
  byte_string& mutable_page_at(std::size_t offset);
  void resize_pages(std::size_t new_size);

  mutable representation rep_; ///< the first copy adds the reference count
};

/// Reads a `byte_string`, or a short string that is stored with its key. Any write to the key ends it.
class byte_view {
 public:
  static constexpr std::string_view type_name = byte_string::type_name;

  byte_view() = default;
  byte_view(const byte_string& owner) : owner_(&owner) {} // NOLINT(google-explicit-constructor): a view
  explicit byte_view(std::string_view bytes) : bytes_(bytes) {}

  /// Shares what a copy of the string would.
  byte_string copy() const { return owner_ ? *owner_ : byte_string(bytes_); }

  // As in `byte_string`.
  std::size_t size() const { return owner_ ? owner_->size() : bytes_.size(); }
  std::size_t page_count() const { return owner_ ? owner_->page_count() : 0; }
  std::string_view piece_at(std::size_t offset) const {
    return owner_ ? owner_->piece_at(offset) : bytes_.substr(std::min(offset, bytes_.size()));
  }
  std::string_view first_page() const { return piece_at(0); }
  template <class F>
  void for_each_piece(std::size_t offset, std::size_t count, F callback) const {
    if (owner_)
      owner_->for_each_piece(offset, count, callback);
    else if (count > 0 && offset < bytes_.size())
      callback(bytes_.substr(offset, count));
  }
  std::string substr(std::size_t offset, std::size_t count = std::string::npos) const {
    return owner_ ? owner_->substr(offset, count) : std::string(piece_at(offset).substr(0, count));
  }
  bool operator==(std::string_view bytes) const { return owner_ ? *owner_ == bytes : bytes_ == bytes; }

  /// Null for a string that is stored with its key.
  const byte_string* owner() const { return owner_; }

 private:
  const byte_string* owner_ = nullptr;
  std::string_view bytes_;
};

} // namespace troupe::store
