#pragma once
// Maps key changes to Redis keyspace notification events.

#include "store/listener.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::kv {

struct key_event {
  char kind;             ///< the event class in `notify-keyspace-events`, such as `l` for lists
  std::string_view name; ///< `lpush`

  friend bool operator==(const key_event&, const key_event&) = default;
};

/// Returns the events for a key change, usually one. `SET key value EX 10` emits two: `set` and `expire`.
/// @param args  the command that changed the key
std::vector<key_event> events_of(change what, std::string_view key, std::span<const std::string_view> by);

} // namespace troupe::kv
