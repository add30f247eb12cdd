#pragma once
// Support for blocking commands such as BLPOP. The keyspace never blocks: it replies null if there is no
// data, and `actors/network/redis/` retries when a key may be ready.

#include "store/call.hpp"

#include <chrono>

namespace troupe::kv {

/// Whether the client blocks if this request finds no data.
bool can_wait(const command_info& row, word_span words);

/// The keys that a client blocks on, and its timeout.
struct patience {
  std::vector<std::string> keys;     ///< data in any of them unblocks the client
  std::chrono::milliseconds longest; ///< 0 blocks indefinitely
};
/// Precondition: the keyspace has accepted these arguments.
patience patience_of(const command_info& row, word_span words);

/// Parses fractional seconds. Throws `command_error` if they are invalid or negative.
std::chrono::milliseconds parse_timeout(std::string_view seconds);

/// The reply to `.look COMMAND...` if data is available.
inline constexpr std::string_view would_find = "READY data is available";

/// The prefix of the `.look` reply if the streams have no new entries. The resolved IDs follow, so that
/// retries keep the original meaning of `$`.
inline constexpr std::string_view nothing_behind = "NOTHING ";

/// Returns the first key that holds a Collection, or nullopt. A key of another type causes WRONGTYPE on the
/// first attempt, but is skipped once the client is blocked. A read-only probe that finds a key throws
/// `probe_ready`.
template <class Collection>
std::optional<std::string_view> first_with(const call& c, word_span keys) {
  for (const auto key : keys) {
    const auto* const i = c.db().find(key);
    if (!i || (c.all().attempt == attempt::again && !i->value.as<Collection>()))
      continue;
    c.find<Collection>(key); // throws WRONGTYPE for other types
    if (!c.may_write())
      throw refusal{std::string(would_find)};
    return key;
  }
  return {};
}

} // namespace troupe::kv
