#pragma once
// A 16-byte string for keys and elements, of which a keyspace holds millions.

#include <algorithm>
#include <compare>
#include <cstdint>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

namespace troupe::kv {

/// Estimated allocator overhead per allocation, in bytes.
inline constexpr std::size_t allocation_overhead = 16;

/// An immutable byte string. Up to 15 bytes are stored inline. Longer strings are reference-counted, without
/// thread safety.
class text {
 public:
  text() = default;
  /// Precondition: shorter than 4 GiB.
  explicit text(std::string_view bytes) {
    if (bytes.size() <= most_inside) {
      std::copy(bytes.begin(), bytes.end(), own_.inside);
      own_.size = static_cast<unsigned char>(bytes.size());
      return;
    }
    auto* b = static_cast<block*>(::operator new(sizeof(block) + bytes.size()));
    b->owners = 1;
    b->size = static_cast<std::uint32_t>(bytes.size());
    std::memcpy(b + 1, bytes.data(), bytes.size());
    std::memcpy(own_.inside, &b, sizeof(void*));
    own_.size = is_outside;
  }
  text(const text& other) noexcept : own_(other.own_) {
    if (own_.size == is_outside)
      ++outside()->owners;
  }
  text(text&& other) noexcept : own_(std::exchange(other.own_, {})) {}
  text& operator=(text other) noexcept {
    std::swap(own_, other.own_);
    return *this;
  }
  ~text() {
    if (own_.size == is_outside && --outside()->owners == 0)
      ::operator delete(outside());
  }

  std::string_view view() const {
    if (own_.size != is_outside)
      return {own_.inside, own_.size};
    return {reinterpret_cast<const char*>(outside() + 1), outside()->size};
  }
  std::size_t size() const { return own_.size != is_outside ? own_.size : outside()->size; }
  /// Estimated heap usage; 0 for an inline string.
  std::size_t outside_bytes() const {
    return own_.size != is_outside ? 0 : outside()->size + sizeof(block) + allocation_overhead;
  }

  friend bool operator==(const text& a, const text& b) { return a.view() == b.view(); }
  friend auto operator<=>(const text& a, const text& b) { return a.view() <=> b.view(); }

 private:
  struct block {
    std::uint32_t owners;
    std::uint32_t size; ///< the length of the data after this header
  };
  static constexpr std::size_t most_inside = 15;
  static constexpr unsigned char is_outside = 255;

  block* outside() const {
    block* b = nullptr;
    std::memcpy(&b, own_.inside, sizeof(void*));
    return b;
  }

  /// A single struct, so that a move is one 16-byte copy. Every tree insertion moves several strings.
  struct fields {
    alignas(void*) char inside[most_inside] = {}; ///< the bytes, or a pointer to the heap block
    unsigned char size = 0;
  };
  fields own_;
};
static_assert(sizeof(text) == 16);

} // namespace troupe::kv
