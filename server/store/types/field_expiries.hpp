#pragma once
// The expiry times of the fields of one hash.

#include "protocol/types.hpp"
#include "server/store/types/hashed_key.hpp"
#include "server/store/types/tree.hpp"

namespace troupe::store {

/// An entry of an index by expiry time: a key of a database, or a field of a hash.
struct expire_entry {
  wall_time time;
  hashed_key key;

  friend auto operator<=>(const expire_entry&, const expire_entry&) = default;
  friend auto operator<=>(const expire_entry& entry, wall_time when) { return entry.time <=> when; }
};
using expire_index = tree<expire_entry, unit>;

/// The number of entries that expire at or before `now`.
inline std::size_t count_expired(const expire_index& index, wall_time now) {
  return index.empty() ? 0 : index.rank(wall_time{now.ms + 1});
}
/// The earliest expiry time after `now`, or `max_wall_time`.
inline wall_time first_expiry_after(const expire_index& index, wall_time now) {
  if (index.empty())
    return max_wall_time;
  if (const auto first = index.at(0).key.time; first > now)
    return first;
  const auto next = count_expired(index, now);
  return next < index.size() ? index.at(next).key.time : max_wall_time;
}

/// Times are in log time; `max_wall_time` means no TTL. Copying is O(1).
class field_expiries {
 public:
  const expire_index& by_time() const { return by_time_; }
  wall_time find(const hashed_key_view& field) const {
    const auto* const found = by_field_.find(field);
    return found ? found->value : max_wall_time;
  }
  /// @param field  the name as the hash stores it, so that a long one shares its buffer
  void put(const hashed_key& field, wall_time expires_at) {
    if (const auto old = find(field); old != max_wall_time) {
      by_time_.erase(expire_entry{old, field});
      by_field_.erase(field);
    }
    if (expires_at != max_wall_time) {
      by_time_.insert({expires_at, field});
      by_field_.insert(field, expires_at);
    }
  }

  std::size_t bytes() const { return by_field_.bytes() + by_time_.bytes(); }
  /// See tree::free_step. Returns 0 when nothing is left.
  std::size_t free_step() {
    return by_field_.empty() ? by_time_.free_step([](unit) {}) : by_field_.free_step([](wall_time) {});
  }

 private:
  tree<hashed_key, wall_time> by_field_;
  expire_index by_time_;
};

} // namespace troupe::store
