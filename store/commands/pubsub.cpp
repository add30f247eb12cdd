// PUBLISH goes through the log, so all nodes deliver messages to their subscribers in the same order.

#include "store/command_context.hpp"
#include "store/commands.hpp"

namespace troupe::store::pubsub {

namespace {

/// The reply counts only this node's subscribers.
void publish(command_context& ctx, bool is_sharded) {
  auto* const observer = ctx.state().shared.observer;
  const auto receivers = observer ? observer->on_publish(ctx[1], ctx[2], is_sharded) : 0;
  ctx.out.integer(static_cast<std::int64_t>(receivers));
}

constexpr command_info command_defs[] = {
    {"PUBLISH",
     3,
     access::write_allow_oom,
     {},
     "pubsub",
     "channel message",
     "Sends a message to the subscribers of a channel.",
     [](command_context& ctx) { publish(ctx, false); }},
    {"SPUBLISH",
     3,
     access::write_allow_oom,
     {1, 1, 1}, // cluster clients route by the channel
     "pubsub",
     "shardchannel message",
     "Sends a message to the subscribers of a shard channel.",
     [](command_context& ctx) { publish(ctx, true); }},
};

} // namespace

} // namespace troupe::store::pubsub

namespace troupe::store {
std::span<const command_info> pubsub_commands() {
  static constexpr auto commands = since(2, pubsub::command_defs);
  return commands;
}
} // namespace troupe::store
