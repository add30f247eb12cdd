// Pub/Sub commands. PUBLISH is replicated through the log, so the store implements it.

#include "actors/network/redis/connection.hpp"
#include "store/glob.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::redis {

namespace {

/// Confirms a subscription change. This is a push message, so CLIENT REPLY OFF does not suppress it.
/// @param name  nullopt if the client had no subscriptions
void tell(call& c, std::string_view event, std::optional<std::string_view> name, listening kind) {
  const auto protocol = c.client.session().protocol;
  auto line = pushed(protocol, 3);
  add_text(line, event);
  if (name)
    add_text(line, *name);
  else
    line += protocol == protocol::resp2 ? "$-1\r\n" : "_\r\n";
  c.client.push(line + fmt::format(":{}\r\n", c.client.subscriptions().count(kind)));
}

void subscribe(call& c, std::string_view event, listening kind) {
  for (const auto name : c.arguments.subspan(1)) {
    c.server.channels().subscribe(c.client, kind, name);
    tell(c, event, name, kind);
  }
}
void subscribe(call& c) { subscribe(c, "subscribe", listening::to_channel); }
void psubscribe(call& c) { subscribe(c, "psubscribe", listening::to_pattern); }
void ssubscribe(call& c) { subscribe(c, "ssubscribe", listening::to_shard); }

void unsubscribe(call& c, std::string_view event, listening kind) {
  std::vector<std::string> names(c.arguments.begin() + 1, c.arguments.end());
  const auto& all = c.client.subscriptions().of(kind);
  if (names.empty())
    names.assign(all.begin(), all.end());
  for (const auto& name : names) {
    c.server.channels().unsubscribe(c.client, kind, name);
    tell(c, event, name, kind);
  }
  if (names.empty())
    tell(c, event, std::nullopt, kind);
}
void unsubscribe(call& c) { unsubscribe(c, "unsubscribe", listening::to_channel); }
void punsubscribe(call& c) { unsubscribe(c, "punsubscribe", listening::to_pattern); }
void sunsubscribe(call& c) { unsubscribe(c, "sunsubscribe", listening::to_shard); }

// ---- PUBSUB: subscriptions on this node

void list(call& c, listening kind) {
  if (c.arguments.size() > 3)
    return c.answer.error("ERR syntax error");
  auto names = c.server.channels().names(kind);
  if (c.arguments.size() == 3)
    std::erase_if(names, [&](auto name) { return !kv::matches(c.arguments[2], name); });
  c.answer.array(names.size());
  for (const auto name : names)
    c.answer.text(name);
}
void list_channels(call& c) { list(c, listening::to_channel); }
void list_shard_channels(call& c) { list(c, listening::to_shard); }

void count(call& c, listening kind) {
  const auto names = c.arguments.subspan(2);
  c.answer.array(2 * names.size());
  for (const auto name : names) {
    c.answer.text(name);
    c.answer.integer(static_cast<std::int64_t>(c.server.channels().listeners(kind, name)));
  }
}
void count_subscribers(call& c) { count(c, listening::to_channel); }
void count_shard_subscribers(call& c) { count(c, listening::to_shard); }

void count_patterns(call& c) {
  c.answer.integer(static_cast<std::int64_t>(c.server.channels().names(listening::to_pattern).size()));
}

constexpr kv::command_info row(std::string_view name, int arity, std::string_view arguments,
                               std::string_view summary, kv::key_places keys = {}) {
  return {name, arity, kv::access::connection, keys, "pubsub", arguments, summary};
}

/// The confirmation must follow the replies to earlier commands, and precede any message.
constexpr own_command subscriber_row(kv::command_info info, void (*run)(call&)) {
  return {.info = info,
          .run = run,
          .in_multi = in_multi::refused,
          .is_after_others = true,
          .is_for_subscribers = true};
}

/// Cluster clients route shard channels like keys.
constexpr kv::key_places shard_channels{1, -1, 1};

constexpr own_command table[] = {
    subscriber_row(
        row("PSUBSCRIBE", -2, "pattern [pattern ...]", "Subscribes to channels that match patterns."),
        psubscribe),
    subscriber_row(row("PUNSUBSCRIBE", -1, "[pattern ...]", "Unsubscribes from patterns."), punsubscribe),
    subscriber_row(row("SSUBSCRIBE", -2, "shardchannel [shardchannel ...]", "Subscribes to shard channels.",
                       shard_channels),
                   ssubscribe),
    subscriber_row(row("SUBSCRIBE", -2, "channel [channel ...]", "Subscribes to channels."), subscribe),
    subscriber_row(
        row("SUNSUBSCRIBE", -1, "[shardchannel ...]", "Unsubscribes from shard channels.", shard_channels),
        sunsubscribe),
    subscriber_row(row("UNSUBSCRIBE", -1, "[channel ...]", "Unsubscribes from channels."), unsubscribe),

    {row("PUBSUB CHANNELS", -2, "[pattern]", "Returns the active channels on this node."), list_channels},
    {row("PUBSUB NUMPAT", 2, "", "Returns the number of subscribed patterns on this node."), count_patterns},
    {row("PUBSUB NUMSUB", -2, "[channel [channel ...]]", "Returns the subscriber counts on this node."),
     count_subscribers},
    {row("PUBSUB SHARDCHANNELS", -2, "[pattern]", "Returns the active shard channels on this node."),
     list_shard_channels},
    {row("PUBSUB SHARDNUMSUB", -2, "[shardchannel [shardchannel ...]]",
         "Returns the subscriber counts of shard channels on this node."),
     count_shard_subscribers},
};

} // namespace

std::span<const own_command> channel_commands() { return table; }

} // namespace troupe::redis
