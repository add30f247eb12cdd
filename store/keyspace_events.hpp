#pragma once
// Maps key changes to Redis keyspace notification events.

#include "store/keyspace_observer.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::store {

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
