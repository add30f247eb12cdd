#pragma once
// Maps key changes to Redis keyspace notification events.

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::store {

enum class key_change : unsigned char {
  created,
  written, ///< the value was replaced or modified
  removed, ///< deleted, or its collection became empty
  moved,   ///< the source of a RENAME or MOVE
  expire_set,
  persisted,
  trimmed,          ///< XADD removed old entries
  consumer_created, ///< by a read or a claim
  expired,
  field_expire_set, ///< of hash fields
  fields_expired,   ///< followed by `removed` if the hash has no other fields
  unannounced,      ///< like `written`, but without a notification, even if the collection becomes empty
};

struct key_event {
  char event_class;      ///< the event class in `notify-keyspace-events`, such as `l` for lists
  std::string_view name; ///< `lpush`

  friend bool operator==(const key_event&, const key_event&) = default;
};

/// Returns the events for a key change, usually one. `SET key value EX 10` emits two: `set` and `expire`.
/// @param args  the command that changed the key
std::vector<key_event> keyspace_events(key_change kind, std::string_view key,
                                       std::span<const std::string_view> args);

} // namespace troupe::store
