// PUBLISH goes through the log, so all nodes deliver messages to their subscribers in the same order.

#include "store/call.hpp"
#include "store/commands.hpp"

namespace troupe::kv::publishing {

namespace {

/// The reply counts only this node's subscribers.
void publish(call& c, bool to_shard) {
  auto* const listener = c.all().around.listener;
  const auto told = listener ? listener->published(c[1], c[2], to_shard) : 0;
  c.out.integer(static_cast<std::int64_t>(told));
}

constexpr command_info rows[] = {
    {"PUBLISH",
     3,
     access::frees,
     {},
     "pubsub",
     "channel message",
     "Sends a message to the subscribers of a channel.",
     [](call& c) { publish(c, false); }},
    {"SPUBLISH",
     3,
     access::frees,
     {1, 1, 1}, // cluster clients route by the channel
     "pubsub",
     "shardchannel message",
     "Sends a message to the subscribers of a shard channel.",
     [](call& c) { publish(c, true); }},
};

} // namespace

} // namespace troupe::kv::publishing

namespace troupe::kv {
std::span<const command_info> publishing_commands() {
  static constexpr auto rows = since(2, publishing::rows);
  return rows;
}
} // namespace troupe::kv
