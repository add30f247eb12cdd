#pragma once
// The expiry times of the fields of one hash.

#include "protocol/types.hpp"
#include "server/store/types/hashed_key.hpp"
#include "server/store/types/tree.hpp"

namespace troupe::store {

/// An entry of an index by expiry time: a field of a hash, or a separator between keys.
struct expire_entry {
  wall_time time;
  hashed_key key;

  friend auto operator<=>(const expire_entry&, const expire_entry&) = default;
  /// A time precedes all entries that have it. If it were equal to them, a search could end at any of them.
  friend std::strong_ordering operator<=>(const expire_entry& entry, wall_time when) {
    return entry.time < when ? std::strong_ordering::less : std::strong_ordering::greater;
  }
};
using expire_index = tree<expire_entry, unit>;

/// The number of entries that expire at or before `now`.
inline std::size_t count_expired(const expire_index& index, wall_time now) {
  return index.empty() ? 0 : index.rank(wall_time{now.ms + 1});
}
/// The earliest expiry time after `now`, or `max_wall_time`.
wall_time first_expiry_after(const expire_index& index, wall_time now);

/// Times are in log time; `max_wall_time` means no TTL. Copying is O(1).
class field_expiries {
 public:
  const expire_index& by_time() const { return by_time_; }
  wall_time find(const hashed_key_view& field) const;
  /// @param field  the name as the hash stores it, so that a long one shares its buffer
  void put(const hashed_key& field, wall_time expires_at);

  std::size_t bytes() const { return by_field_.bytes() + by_time_.bytes(); }
  /// See tree::free_step. Returns 0 when nothing is left.
  std::size_t free_step();

 private:
  tree<hashed_key, wall_time> by_field_;
  expire_index by_time_;
};

} // namespace troupe::store
