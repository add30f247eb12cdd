#pragma once
// Support for blocking commands such as BLPOP. The keyspace never blocks: it reports `would_block` if there
// is no data, and the router retries when a key may be ready.

#include "server/store/execution/command_context.hpp"
#include "server/store/keyspace_state.hpp"

#include <chrono>

namespace troupe::store {

/// Whether the client blocks if this request finds no data.
bool can_block(const command_info& info, arg_span args);

/// The keys that a client blocks on, and its timeout.
struct block_spec {
  std::vector<std::string> keys;        ///< data in any of them unblocks the client
  std::chrono::milliseconds timeout{0}; ///< 0 blocks indefinitely
  std::size_t count = 1;                ///< the most elements that it takes from a key
  std::optional<std::string> group;     ///< of XREADGROUP
};
/// Precondition: the keyspace has accepted these arguments.
block_spec parse_block_spec(const command_info& info, arg_span args);

/// How many entries of a stream have never been delivered to the group. Returns nullopt if the key holds no
/// stream, or the stream has no such group.
std::optional<std::size_t> count_undelivered(const database& db, std::string_view key,
                                             std::string_view group);

/// Parses fractional seconds. Throws `command_error` if they are invalid or negative.
std::chrono::milliseconds parse_timeout(std::string_view seconds);

/// Records that a blocking command found no data.
inline void report_no_data(const command_context& ctx) {
  if (auto& blocking = ctx.state().blocking; blocking.phase != blocking_phase::non_blocking)
    blocking.status = blocking_status::would_block;
}

/// Returns the first key that holds a Collection, or nullopt. A key of another type causes WRONGTYPE on the
/// first attempt, but is skipped once the client is blocked. A probe only records whether there is a key, and
/// always gets nullopt.
template <class Collection>
std::optional<std::string_view> first_ready_key(const command_context& ctx, arg_span keys) {
  for (const auto key : keys) {
    const auto stored = ctx.db().find(key);
    if (!stored || (ctx.state().blocking.phase == blocking_phase::retry && !stored->value.as<Collection>()))
      continue;
    ctx.find<Collection>(key); // throws WRONGTYPE for other types
    if (ctx.may_write())
      return key;
    ctx.state().blocking.status = blocking_status::has_data;
    return {};
  }
  report_no_data(ctx);
  return {};
}

} // namespace troupe::store
