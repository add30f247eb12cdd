#pragma once
// Commands with which a client can wait for data, such as BLPOP. Here they never wait: where there is nothing
// they answer null, and `actors/network/redis/` tries again when there may be something.

#include "store/call.hpp"

#include <chrono>

namespace troupe::kv {

/// Whether a client waits if these words find nothing.
bool can_wait(const command_info& row, word_span words);

/// What a client waits for, and how long.
struct patience {
  std::vector<std::string> keys;     ///< any of them will do
  std::chrono::milliseconds longest; ///< 0: without an end
};
/// Precondition: the keyspace has not refused these words.
patience patience_of(const command_info& row, word_span words);

/// Or a refusal.
std::chrono::milliseconds parse_timeout(std::string_view seconds);

/// The answer to `.look COMMAND...` if the command would find something.
inline constexpr std::string_view would_find = "READY There is something.";

/// The same, if there is nothing behind the ids that the client has seen of streams. They follow, since `$`
/// stood for the last one at that moment.
inline constexpr std::string_view nothing_behind = "NOTHING ";

/// The first of these keys that has a collection of this type. Nothing: there is none yet.
/// While a client waits, its keys may get values of other types. Only those that it finds there at first are
/// refused.
template <class Collection>
std::optional<std::string_view> first_with(const call& c, word_span keys) {
  for (const auto key : keys) {
    const auto* const i = c.db().find(key);
    if (!i || (c.all().attempt == attempt::again && !i->value.as<Collection>()))
      continue;
    c.find<Collection>(key); // refuses another type
    if (!c.may_write())
      throw refusal{std::string(would_find)};
    return key;
  }
  return {};
}

} // namespace troupe::kv
