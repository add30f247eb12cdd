#pragma once
// What Redis calls the changes of keys, where clients want to be notified of them.

#include "store/listener.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::kv {

struct key_event {
  char kind;             ///< its letter in `notify-keyspace-events`: `l` for lists
  std::string_view name; ///< `lpush`

  friend bool operator==(const key_event&, const key_event&) = default;
};

/// Mostly one. `SET key value EX 10` is two: `set` and `expire`.
/// @param by  the command that has changed the key
std::vector<key_event> events_of(change what, std::string_view key, std::span<const std::string_view> by);

} // namespace troupe::kv
