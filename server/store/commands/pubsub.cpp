// PUBLISH goes through the log, so all nodes deliver messages to their subscribers in the same order.

#include "server/store/dispatch/command_context.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/keyspace_state.hpp"

namespace troupe::store::pubsub {

namespace {

/// Only a script sees the 0. A client gets the number of receivers from its node; see `publication::command`.
template <bool is_sharded>
void publish(command_context& ctx) {
  ctx.state().shared.events.publish(ctx[1], ctx[2], is_sharded, ctx.out);
  ctx.out.integer(0);
}

using enum command_flag;
using enum key_flag;

constexpr command_info command_defs[] = {
    {"PUBLISH", 3, publish<false>, may_replicate | pubsub | loading | stale | fast, no_keys, "pubsub",
     "channel message", "Sends a message to the subscribers of a channel.", cheap()},
    {"SPUBLISH", 3, publish<true>, may_replicate | pubsub | loading | stale | fast, key_at(1, not_key),
     "pubsub", "shardchannel message", "Sends a message to the subscribers of a shard channel.", cheap()},
};

} // namespace

} // namespace troupe::store::pubsub

namespace troupe::store {
std::span<const command_info> pubsub_commands() {
  static constexpr auto commands = all_since(2, pubsub::command_defs);
  return commands;
}
} // namespace troupe::store
