#pragma once
// Strings with a precomputed hash, used for keys, hash fields and set members.

#include "server/store/types/compact_string.hpp"

#include <compare>
#include <cstdint>

namespace troupe::store {

inline constexpr unsigned hash_bits = 63;
/// A 63-bit hash that is identical on every node. It is unseeded, so clients can craft collisions: containers
/// must stay fast when hashes collide.
std::uint64_t hash_of(std::string_view bytes);

struct hashed_key;

/// A non-owning key for lookups.
struct hashed_key_view {
  explicit hashed_key_view(std::string_view text) : hash(hash_of(text)), bytes(text) {}
  hashed_key_view(std::uint64_t hash_value, std::string_view text) : hash(hash_value), bytes(text) {}
  /// Sorts before every key with this hash.
  explicit hashed_key_view(std::uint64_t hash_value) : hash(hash_value) {}
  hashed_key_view(const hashed_key& key); // NOLINT(google-explicit-constructor): implicit by design

  std::uint64_t hash;
  std::string_view bytes;
};

/// Ordered by hash, then by bytes. The order is pseudo-random but identical on all nodes, and a hash can
/// serve as a SCAN cursor.
struct hashed_key {
  hashed_key() = default;
  explicit hashed_key(const hashed_key_view& key) : hash(key.hash), bytes(key.bytes) {}
  hashed_key(std::uint64_t hash_value, compact_string text) : hash(hash_value), bytes(std::move(text)) {}

  std::uint64_t hash = 0;
  compact_string bytes;

  std::string_view view() const { return bytes.view(); }

  friend bool operator==(const hashed_key& a, const hashed_key_view& b) {
    return a.hash == b.hash && a.view() == b.bytes;
  }
  friend auto operator<=>(const hashed_key& a, const hashed_key_view& b) {
    return a.hash != b.hash ? a.hash <=> b.hash : a.view() <=> b.bytes;
  }
  friend bool operator==(const hashed_key& a, const hashed_key& b) {
    return a.hash == b.hash && a.bytes == b.bytes;
  }
  friend auto operator<=>(const hashed_key& a, const hashed_key& b) {
    return a.hash != b.hash ? a.hash <=> b.hash : a.view() <=> b.view();
  }
};

inline hashed_key_view::hashed_key_view(const hashed_key& key) : hash(key.hash), bytes(key.view()) {}

} // namespace troupe::store
