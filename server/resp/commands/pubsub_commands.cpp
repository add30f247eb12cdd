// Pub/Sub commands. PUBLISH is replicated through the log, so the store implements it.

#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/dispatch/context.hpp"
#include "server/resp/limits.hpp"
#include "server/store/text/glob.hpp"

#include <algorithm>

namespace troupe::resp {

namespace pubsub_handlers {
namespace {

/// Confirms a subscription change. This is a push message, so CLIENT REPLY OFF does not suppress it.
void send_confirmation(local_context& ctx, std::string_view event, std::optional<std::string_view> name,
                       subscription_kind kind) {
  auto& clients = ctx.server.clients();
  clients.push(ctx.client, clients.messages().make(format_confirmation(ctx.client, event, name, kind)));
}

void subscribe(local_context& ctx, std::string_view event, subscription_kind kind) {
  const auto names = ctx.args.subspan(1);
  if (std::ranges::any_of(names, [](auto name) { return name.size() > max_subscription_name_bytes; }))
    return ctx.reply.error("ERR The channel or pattern is too long: the limit is 256 KB");
  for (const auto name : names) {
    if (ctx.client.is_closed()) // it has been evicted for the names so far
      return;
    ctx.server.subscribe(ctx.client, kind, name);
    send_confirmation(ctx, event, name, kind);
  }
}
void subscribe(local_context& ctx) { subscribe(ctx, "subscribe", subscription_kind::channel); }
void psubscribe(local_context& ctx) { subscribe(ctx, "psubscribe", subscription_kind::pattern); }
void ssubscribe(local_context& ctx) { subscribe(ctx, "ssubscribe", subscription_kind::shard_channel); }

void unsubscribe(local_context& ctx, std::string_view event, subscription_kind kind) {
  std::vector<std::string> names(ctx.args.begin() + 1, ctx.args.end());
  const auto& subscribed = ctx.client.subscriptions.of(kind);
  if (names.empty())
    names.assign(subscribed.begin(), subscribed.end());
  for (const auto& name : names) {
    if (ctx.client.is_closed())
      return;
    ctx.server.unsubscribe(ctx.client, kind, name);
    send_confirmation(ctx, event, name, kind);
  }
  if (names.empty())
    send_confirmation(ctx, event, std::nullopt, kind);
}
void unsubscribe(local_context& ctx) { unsubscribe(ctx, "unsubscribe", subscription_kind::channel); }
void punsubscribe(local_context& ctx) { unsubscribe(ctx, "punsubscribe", subscription_kind::pattern); }
void sunsubscribe(local_context& ctx) { unsubscribe(ctx, "sunsubscribe", subscription_kind::shard_channel); }

// ---- PUBSUB. A script sees all nodes in every topology, because its client does not choose where it runs.

std::vector<std::string_view> subscribed_names(const local_context& ctx, subscription_kind kind) {
  auto names = ctx.server.channels().names(kind);
  if (ctx.is_in_script)
    for (const auto name : ctx.server.peers().hidden_channels().names(kind))
      if (ctx.server.channels().subscriber_count(kind, name) == 0)
        names.push_back(name);
  return names;
}

std::size_t subscriber_count(const local_context& ctx, subscription_kind kind, std::string_view name) {
  return ctx.server.channels().subscriber_count(kind, name) +
         (ctx.is_in_script ? ctx.server.peers().hidden_channels().subscriber_count(kind, name) : 0);
}

void list(local_context& ctx, subscription_kind kind) {
  if (ctx.args.size() > 3)
    return ctx.reply.error("ERR syntax error");
  store::glob_matcher matcher;
  std::vector<std::string_view> names;
  for (const auto name : subscribed_names(ctx, kind)) {
    const auto is_match = ctx.args.size() == 3 ? matcher.matches(ctx.args[2], name) : std::optional(true);
    if (!is_match.has_value())
      return ctx.reply.error("ERR this pattern takes too long to match");
    if (*is_match)
      names.push_back(name);
  }
  add_array(ctx.reply, names);
}
void list_channels(local_context& ctx) { list(ctx, subscription_kind::channel); }
void list_shard_channels(local_context& ctx) { list(ctx, subscription_kind::shard_channel); }

void count(local_context& ctx, subscription_kind kind) {
  const auto names = ctx.args.subspan(2);
  ctx.reply.array(2 * names.size());
  for (const auto name : names)
    add_field(ctx.reply, name, subscriber_count(ctx, kind, name));
}
void count_subscribers(local_context& ctx) { count(ctx, subscription_kind::channel); }
void count_shard_subscribers(local_context& ctx) { count(ctx, subscription_kind::shard_channel); }

void count_patterns(local_context& ctx) {
  constexpr auto kind = subscription_kind::pattern;
  const auto patterns =
      ctx.is_in_script ? subscribed_names(ctx, kind).size() : ctx.server.channels().name_count(kind);
  ctx.reply.integer(static_cast<std::int64_t>(patterns));
}

using enum store::command_flag;
using enum store::key_flag;
using store::keys_from;
using store::no_keys;

/// The confirmation must follow the replies to earlier commands, and precede any message.
constexpr auto subscribe_flags = pubsub | noscript | loading | stale | no_multi | barrier | allow_subscriber;

constexpr store::command_info table[] = {
    {"PSUBSCRIBE", -2, psubscribe, subscribe_flags | beyond_node, no_keys, "pubsub", "pattern [pattern ...]",
     "Subscribes to channels that match patterns."},
    {"PUNSUBSCRIBE", -1, punsubscribe, subscribe_flags, no_keys, "pubsub", "[pattern ...]",
     "Unsubscribes from patterns."},
    {"SSUBSCRIBE", -2, ssubscribe, subscribe_flags | beyond_node | routed_by_node, keys_from(1, not_key),
     "pubsub", "shardchannel [shardchannel ...]", "Subscribes to shard channels."},
    {"SUBSCRIBE", -2, subscribe, subscribe_flags | beyond_node, no_keys, "pubsub", "channel [channel ...]",
     "Subscribes to channels."},
    {"SUNSUBSCRIBE", -1, sunsubscribe, subscribe_flags, keys_from(1, not_key), "pubsub", "[shardchannel ...]",
     "Unsubscribes from shard channels."},
    {"UNSUBSCRIBE", -1, unsubscribe, subscribe_flags, no_keys, "pubsub", "[channel ...]",
     "Unsubscribes from channels."},
    {"PUBSUB CHANNELS", -2, list_channels, pubsub | loading | stale, no_keys, "pubsub", "[pattern]",
     "Returns the active channels."},
    {"PUBSUB NUMPAT", 2, count_patterns, pubsub | loading | stale, no_keys, "pubsub", "",
     "Returns the number of subscribed patterns."},
    {"PUBSUB NUMSUB", -2, count_subscribers, pubsub | loading | stale, no_keys, "pubsub",
     "[channel [channel ...]]", "Returns the subscriber counts."},
    {"PUBSUB SHARDCHANNELS", -2, list_shard_channels, pubsub | loading | stale, no_keys, "pubsub",
     "[pattern]", "Returns the active shard channels."},
    {"PUBSUB SHARDNUMSUB", -2, count_shard_subscribers, pubsub | loading | stale, no_keys, "pubsub",
     "[shardchannel [shardchannel ...]]", "Returns the subscriber counts of shard channels."},
};

} // namespace
} // namespace pubsub_handlers

std::span<const store::command_info> pubsub_commands() { return pubsub_handlers::table; }

} // namespace troupe::resp
