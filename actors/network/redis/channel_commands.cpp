// SUBSCRIBE and its kin. PUBLISH goes through the log: store/commands/publishing.cpp.

#include "actors/network/redis/connection.hpp"
#include "store/glob.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::redis {

namespace {

/// Tells a client what it listens to now. It is no answer: CLIENT REPLY OFF doesn't silence it.
/// @param name  nothing: it has listened to nothing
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

// ---- PUBSUB: who listens on this server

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

/// What a client is told of a channel must come after its earlier answers, and before any message.
constexpr own_command subscriber_row(kv::command_info info, void (*run)(call&)) {
  return {.info = info,
          .run = run,
          .in_multi = in_multi::refused,
          .is_after_others = true,
          .is_for_subscribers = true};
}

/// Cluster clients route by them, as by keys.
constexpr kv::key_places shard_channels{1, -1, 1};

constexpr own_command table[] = {
    subscriber_row(row("PSUBSCRIBE", -2, "pattern [pattern ...]",
                       "Listens to all channels whose names match a pattern."),
                   psubscribe),
    subscriber_row(row("PUNSUBSCRIBE", -1, "[pattern ...]", "Ends PSUBSCRIBE, for all patterns or some."),
                   punsubscribe),
    subscriber_row(row("SSUBSCRIBE", -2, "shardchannel [shardchannel ...]", "Listens to what SPUBLISH says.",
                       shard_channels),
                   ssubscribe),
    subscriber_row(row("SUBSCRIBE", -2, "channel [channel ...]", "Listens to channels."), subscribe),
    subscriber_row(row("SUNSUBSCRIBE", -1, "[shardchannel ...]", "Ends SSUBSCRIBE, for all channels or some.",
                       shard_channels),
                   sunsubscribe),
    subscriber_row(row("UNSUBSCRIBE", -1, "[channel ...]", "Ends SUBSCRIBE, for all channels or some."),
                   unsubscribe),

    {row("PUBSUB CHANNELS", -2, "[pattern]", "Lists the channels that clients of this server listen to."),
     list_channels},
    {row("PUBSUB NUMPAT", 2, "", "Counts the patterns that clients of this server listen to."),
     count_patterns},
    {row("PUBSUB NUMSUB", -2, "[channel [channel ...]]", "Counts the clients of this server that listen."),
     count_subscribers},
    {row("PUBSUB SHARDCHANNELS", -2, "[pattern]", "Does what CHANNELS does, for SSUBSCRIBE."),
     list_shard_channels},
    {row("PUBSUB SHARDNUMSUB", -2, "[shardchannel [shardchannel ...]]",
         "Does what NUMSUB does, for SSUBSCRIBE."),
     count_shard_subscribers},
};

} // namespace

std::span<const own_command> channel_commands() { return table; }

} // namespace troupe::redis
