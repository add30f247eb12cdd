#pragma once
// Records how to revert changes to the databases. See savepoint.hpp for its use.

#include "server/store/databases/hash_expiry_index.hpp"
#include "server/store/databases/lazy_free.hpp"
#include "server/store/types/boxed.hpp"

#include <deque>
#include <optional>
#include <unordered_set>
#include <variant>
#include <vector>

namespace troupe::store {

/// A record keeps a reference to the old item, so the write that follows copies it. For a collection that
/// costs O(log n); see tree.hpp. A large string is instead changed in place, and only the overwritten bytes
/// are kept.
class undo_log {
 public:
  /// The key was created, overwritten, modified or deleted.
  struct replaced_item {
    std::size_t database;
    hashed_key key;
    std::optional<shared_item> old; ///< empty if the key did not exist
  };
  /// A large string, or its expiry time, was changed in place.
  struct patched_string {
    std::size_t database;
    hashed_key key;
    wall_time expires_at;
    std::uint64_t version;
    std::size_t size;
    std::size_t offset;
    std::string bytes;
  };
  /// Many keys were removed or added at once: by FLUSHDB, or with a slot.
  struct flushed_database {
    struct contents {
      item_table items;
      expire_index expires;
      hash_expiry_index hash_expires;
      expiring_bytes expiring;
      std::size_t bytes;
    };
    std::size_t database;
    boxed<contents> old; ///< inline, it would double the size of every record
  };

  struct swapped_databases {
    std::size_t database;
    std::size_t other;
  };
  using record = std::variant<replaced_item, patched_string, flushed_database, swapped_databases>;

  /// Whether a savepoint exists.
  bool is_active() const { return base_version_.has_value(); }
  /// Whether a change to this item needs a record. It does not if the item has replaced another one since the
  /// innermost savepoint, because that record already reverts everything that happens to the key.
  bool protects(const item& data) const {
    return is_active() && (data.version <= *base_version_ || changed_in_place_.contains(data.version));
  }
  /// Whether a change to this item needs a `patched_string`.
  bool protects_in_place(const item& data) const {
    const auto* const bytes = data.value.as<byte_string>();
    return bytes && bytes->size() >= min_large_string_bytes && protects(data);
  }

  /// Does nothing unless a savepoint exists.
  void add(record change);
  /// @param version  of the item after the change. It is new, but no `replaced_item` covers the item.
  void add_in_place(record change, std::uint64_t version);

 private:
  friend class savepoint;

  static constexpr std::size_t min_large_string_bytes = 256;

  std::deque<record> records_; ///< grows without a large allocation, which no meter would be told of
  std::optional<std::uint64_t> base_version_; ///< the highest item version at the innermost savepoint
  std::unordered_set<std::uint64_t> changed_in_place_; ///< item versions
};

} // namespace troupe::store
