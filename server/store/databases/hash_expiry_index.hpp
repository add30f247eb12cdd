#pragma once
// Orders the hashes of a database that have field TTLs. See docs/design/keyspace.md.

#include "server/store/databases/lazy_free.hpp"

namespace troupe::store {

/// Leaves the union in `target`, in time linear in the smaller of the two. Precondition: they are disjoint.
void merge_indexes(expire_index& target, expire_index& source);

/// These hashes are not in the database's own expiry index, because all nodes must reclaim them at the same
/// log position. Copying is O(1).
class hash_expiry_index {
 public:
  /// The memory of one hash's entries.
  static constexpr std::size_t entry_bytes = 2 * expire_index::entry_bytes;

  void insert(const hashed_key& key, const item& data);
  /// Precondition: the item has not changed since `insert`.
  void erase(const hashed_key& key, const item& data);

  /// When a field or a hash is next to be reclaimed, which may be in the past; or `max_wall_time`.
  wall_time first_due_time() const { return by_due_time_.empty() ? max_wall_time : first().time; }
  /// Precondition: the index is not empty.
  const expire_entry& first() const { return by_due_time_.at(0).key; }
  /// The number of hashes that have expired as a whole.
  std::size_t expired_count(wall_time now) const {
    return count_expired(with_key_ttl_, now) + count_expired(without_key_ttl_, now);
  }
  std::size_t live_count(wall_time now) const { return by_due_time_.size() - expired_count(now); }
  /// The number of live hashes whose key has a TTL too.
  std::size_t key_ttl_count(wall_time now) const {
    return with_key_ttl_.size() - count_expired(with_key_ttl_, now);
  }

  /// Takes the hashes of `source`.
  void merge(hash_expiry_index& source);
  void clear(lazy_free_queue& queue);

 private:
  static wall_time due_time(const item& data) {
    return std::min(data.expires_at, data.value.as<hash>()->first_expiry());
  }
  expire_index& by_deadline(const item& data) {
    return data.expires_at == max_wall_time ? without_key_ttl_ : with_key_ttl_;
  }

  expire_index by_due_time_;
  expire_index with_key_ttl_;    ///< by `deadline`
  expire_index without_key_ttl_; ///< by `deadline`
};

} // namespace troupe::store
