#pragma once
// Replicated versions for watched keys that do not exist.

#include "server/store/types/tree.hpp"

#include <compare>
#include <cstdint>
#include <functional>

namespace troupe::store {

/// An absent key has no item to carry a version, so WATCH records a marker with a version here. Creating the
/// key removes the marker, and the version never matches again. Tombstones for deleted keys would keep WATCH
/// read-only, but their number must be bounded, and unrelated deletions would evict them.
/// Clients do not release markers. The least recently watched one is evicted at `capacity`; like a hash
/// collision, that can abort a transaction needlessly, but never hides a change. Copying is O(1).
class watch_table {
 public:
  static constexpr std::size_t capacity = 65'536;

  struct key_id {
    std::size_t database = 0;
    std::uint64_t hash = 0;
    friend auto operator<=>(const key_id&, const key_id&) = default;
  };
  struct marker {
    key_id key;
    std::uint64_t version = 0;
  };
  /// Keyed by the value of the version counter at each key's latest WATCH, which gives LRU order.
  using marker_tree = tree<std::uint64_t, marker>;

  /// The version of the key's marker, or 0 if it has none.
  std::uint64_t version_of(key_id key) const;
  /// Adds a marker, or makes the existing one the most recent. Returns its version.
  /// @param fresh_version  greater than every version used so far
  std::uint64_t watch(key_id key, std::uint64_t fresh_version);
  /// Removes the key's marker, if any.
  void invalidate(key_id key);
  void invalidate_if(const std::function<bool(key_id)>& predicate);

  const marker_tree& markers() const { return markers_; }
  /// Appends a marker from a snapshot. False if it is a duplicate, out of order, or beyond `capacity`.
  bool restore(std::uint64_t watched_at, marker restored);

 private:
  void insert(std::uint64_t watched_at, marker added);

  marker_tree markers_;
  tree<key_id, std::uint64_t> watched_at_; ///< index into `markers_`
};

} // namespace troupe::store
