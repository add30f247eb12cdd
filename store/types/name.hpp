#pragma once
// Strings with a precomputed hash, used for keys, hash fields and set members.

#include "store/types/text.hpp"

#include <compare>
#include <cstdint>

namespace troupe::kv {

inline constexpr unsigned hash_bits = 63;
/// A 63-bit hash that is identical on every node. It is unseeded, so clients can craft collisions: containers
/// must stay fast when hashes collide.
std::uint64_t hash_of(std::string_view bytes);

struct name;

/// A non-owning key for lookups.
struct name_view {
  explicit name_view(std::string_view text) : hash(hash_of(text)), bytes(text) {}
  /// Sorts before every key with this hash.
  explicit name_view(std::uint64_t h) : hash(h) {}
  name_view(const name& n); // NOLINT(google-explicit-constructor): implicit by design

  std::uint64_t hash;
  std::string_view bytes;
};

/// Ordered by hash, then by bytes. The order is pseudo-random but identical on all nodes, and a hash can
/// serve as a SCAN cursor.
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
