#pragma once
// The order in which keys, and the members of hashes and sets, are kept.

#include "store/types/text.hpp"

#include <compare>
#include <cstdint>

namespace troupe::kv {

inline constexpr unsigned hash_bits = 63;
/// The same on every node, below 2^63. Anyone can find texts with equal hashes: nothing may be slow then.
std::uint64_t hash_of(std::string_view bytes);

struct name;

/// A text to search for.
struct name_view {
  explicit name_view(std::string_view text) : hash(hash_of(text)), bytes(text) {}
  /// Comes before every name with this hash.
  explicit name_view(std::uint64_t h) : hash(h) {}
  name_view(const name& n); // NOLINT(google-explicit-constructor): it is one

  std::uint64_t hash;
  std::string_view bytes;
};

/// Names are in the order of their hashes, then of their bytes. So their order looks random and is the same
/// everywhere, and the hash alone says how far a SCAN has come.
struct name {
  name() = default;
  explicit name(const name_view& v) : hash(v.hash), bytes(v.bytes) {}

  std::uint64_t hash = 0;
  text bytes;

  std::string_view view() const { return bytes.view(); }

  friend bool operator==(const name& a, const name_view& b) {
    return a.hash == b.hash && a.view() == b.bytes;
  }
  friend auto operator<=>(const name& a, const name_view& b) {
    return a.hash != b.hash ? a.hash <=> b.hash : a.view() <=> b.bytes;
  }
  friend bool operator==(const name& a, const name& b) { return a.hash == b.hash && a.bytes == b.bytes; }
  friend auto operator<=>(const name& a, const name& b) {
    return a.hash != b.hash ? a.hash <=> b.hash : a.view() <=> b.view();
  }
};

inline name_view::name_view(const name& n) : hash(n.hash), bytes(n.view()) {}

} // namespace troupe::kv
