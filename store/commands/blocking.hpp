#pragma once
// Support for blocking commands such as BLPOP. The keyspace never blocks: it replies null if there is no
// data, and `actors/network/redis/` retries when a key may be ready.

#include "store/command_context.hpp"

#include <chrono>

namespace troupe::store {

/// Whether the client blocks if this request finds no data.
bool can_block(const command_info& info, arg_span args);

/// The keys that a client blocks on, and its timeout.
struct block_spec {
  std::vector<std::string> keys;     ///< data in any of them unblocks the client
  std::chrono::milliseconds timeout; ///< 0 blocks indefinitely
};
/// Precondition: the keyspace has accepted these arguments.
block_spec parse_block_spec(const command_info& info, arg_span args);

/// Parses fractional seconds. Throws `command_error` if they are invalid or negative.
std::chrono::milliseconds parse_timeout(std::string_view seconds);

/// The reply to `.look COMMAND...` if data is available.
inline constexpr std::string_view probe_ready = "READY data is available";

/// The prefix of the `.look` reply if the streams have no new entries. The resolved IDs follow, so that
/// retries keep the original meaning of `$`.
inline constexpr std::string_view probe_no_entries = "NOTHING ";

/// Returns the first key that holds a Collection, or nullopt. A key of another type causes WRONGTYPE on the
/// first attempt, but is skipped once the client is blocked. A read-only probe that finds a key throws
/// `probe_ready`.
template <class Collection>
std::optional<std::string_view> first_ready_key(const command_context& ctx, arg_span keys) {
  for (const auto key : keys) {
    const auto* const stored = ctx.db().find(key);
    if (!stored || (ctx.state().phase == blocking_phase::retry && !stored->value.as<Collection>()))
      continue;
    ctx.find<Collection>(key); // throws WRONGTYPE for other types
    if (!ctx.may_write())
      throw command_error{std::string(probe_ready)};
    return key;
  }
  return {};
}

} // namespace troupe::store
