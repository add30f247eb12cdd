#include "server/resp/pubsub/pubsub.hpp"

#include "server/store/text/glob.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <iterator>

namespace troupe::resp {

namespace {

/// The message for the subscribers of one channel or pattern. It is encoded when the first one needs it.
class push_message {
 public:
  /// @param header  the elements before the channel
  /// @param body  the channel and the payload
  push_message(message_pool& pool, std::initializer_list<std::string_view> header, message_ptr body)
      : pool_(pool), header_(header), body_(std::move(body)) {}

  const message_ptr& encoded(protocol version) {
    auto& message = encodings_[version == protocol::resp2 ? 0 : 1];
    if (!message) {
      auto text = push_header(version, header_.size() + 2);
      for (const auto element : header_)
        append_bulk(text, element);
      message = pool_.make(std::move(text), body_);
    }
    return message;
  }

 private:
  message_pool& pool_;
  std::vector<std::string_view> header_;
  message_ptr body_;
  std::array<message_ptr, 2> encodings_;
};

std::string encode_body(std::string_view channel, std::string_view payload) {
  constexpr std::size_t max_framing_bytes = 32;
  std::string text;
  text.reserve(channel.size() + payload.size() + max_framing_bytes);
  append_bulk(text, channel);
  append_bulk(text, payload);
  return text;
}

/// Bounds the work of matching one channel against many patterns. Each pattern has a share of the steps to
/// itself, so that slow patterns cannot starve the others, and all draw on a common reserve.
class channel_matcher {
 public:
  channel_matcher(std::string_view channel, std::size_t pattern_count)
      : channel_(channel), share_(min_share + initial_reserve / std::max<std::size_t>(pattern_count, 1)) {}

  /// Returns nullopt if the pattern takes too long.
  std::optional<bool> matches(std::string_view pattern) {
    auto steps_left = share_ + reserve_;
    const auto result = store::glob_match(pattern, channel_, steps_left);
    reserve_ = std::min(reserve_, steps_left);
    return result;
  }

 private:
  static constexpr std::uint64_t min_share = 256;
  static constexpr std::uint64_t initial_reserve = 50'000'000;

  std::string_view channel_;
  std::uint64_t share_;
  std::uint64_t reserve_ = initial_reserve;
};

} // namespace

std::string push_header(protocol version, std::size_t parts) {
  return fmt::format("{}{}\r\n", version == protocol::resp2 ? '*' : '>', parts);
}

void append_bulk(std::string& out, std::string_view text) {
  ((out += '$') += fmt::format_int(text.size()).c_str()) += "\r\n";
  (out += text) += "\r\n";
}

std::string format_confirmation(const connection& client, std::string_view event,
                                std::optional<std::string_view> name, subscription_kind kind) {
  const auto version = client.session.protocol;
  auto line = push_header(version, 3);
  append_bulk(line, event);
  if (name)
    append_bulk(line, *name);
  else
    line += version == protocol::resp2 ? "$-1\r\n" : "_\r\n";
  line += fmt::format(":{}\r\n", client.subscriptions.count(kind));
  return line;
}

bool receives(const subscriptions& subscribed, subscription_kind kind, std::string_view channel) {
  const auto& patterns = subscribed.of(subscription_kind::pattern);
  channel_matcher matcher(channel, patterns.size());
  const auto matches = [&](const std::string& pattern) { return matcher.matches(pattern).value_or(true); };
  return subscribed.of(kind).contains(channel) ||
         (kind == subscription_kind::channel && std::ranges::any_of(patterns, matches));
}

std::size_t pubsub::clients::size() const {
  auto sum = local.size();
  for (const auto& [peer, count] : remote)
    sum += count;
  return sum;
}

void pubsub::clients::remove_remote(replica_id peer) {
  std::erase_if(remote, [peer](const auto& entry) { return entry.first == peer; });
}

std::size_t pubsub::publish(subscription_kind kind, std::string_view channel, std::string_view message) {
  std::size_t count = 0;
  message_ptr body;
  const auto deliver = [&](const clients& subscribers, std::initializer_list<std::string_view> header) {
    count += subscribers.size();
    if (subscribers.local.empty())
      return;
    if (!body)
      body = clients_.messages().make(encode_body(channel, message));
    push_message push(clients_.messages(), header, body);
    for (const auto& [id, client] : subscribers.local)
      clients_.push_after_executed(*client, push.encoded(client->session.protocol));
  };
  const bool is_shard = kind == subscription_kind::shard_channel;
  if (const auto found = of(kind).find(channel); found != of(kind).end())
    deliver(found->second, {is_shard ? "smessage" : "message"});
  if (is_shard)
    return count;
  channel_matcher matcher(channel, name_count(subscription_kind::pattern));
  for (const auto& [pattern, subscribers] : of(subscription_kind::pattern)) {
    const auto is_match = matcher.matches(pattern);
    if (!is_match.has_value()) // a subscriber must not miss messages unknowingly
      for (const auto& [id, client] : subscribers.local)
        clients_.disconnect(*client, client_limit::pattern_matching);
    else if (*is_match)
      deliver(subscribers, {"pmessage", pattern});
  }
  return count;
}

void pubsub::notify(const store::notification& event, std::string_view enabled_classes) {
  const auto is_enabled = [&](char kind) { return enabled_classes.find(kind) != std::string_view::npos; };
  if (is_empty() || !is_enabled(static_cast<char>(event.event_class)))
    return;
  const int database = event.database;
  if (is_enabled('K'))
    publish(subscription_kind::channel, fmt::format("__keyspace@{}__:{}", database, event.key), event.name);
  if (is_enabled('E'))
    publish(subscription_kind::channel, fmt::format("__keyevent@{}__:{}", database, event.name), event.key);
}

pubsub::clients_by_name::iterator pubsub::find_or_add(subscription_kind kind, std::string_view name) {
  const auto [entry, is_new] = of(kind).try_emplace(std::string(name));
  bytes_ += is_new ? sizeof *entry + name.size() : 0;
  return entry;
}

pubsub::clients_by_name::iterator pubsub::erase_if_unused(clients_by_name& names,
                                                          clients_by_name::iterator entry) {
  if (entry->second.size() > 0)
    return std::next(entry);
  bytes_ -= sizeof *entry + entry->first.size();
  return names.erase(entry);
}

std::optional<std::size_t> pubsub::add(connection& client, subscription_kind kind, std::string_view name) {
  if (!client.subscriptions.add(kind, name))
    return std::nullopt;
  auto& local = find_or_add(kind, name)->second.local;
  local.emplace(client.id(), &client);
  return local.size();
}

std::optional<std::size_t> pubsub::remove(connection& client, subscription_kind kind, std::string_view name) {
  if (!client.subscriptions.remove(kind, name))
    return std::nullopt;
  const auto found = of(kind).find(name);
  found->second.local.erase(client.id());
  const auto count = found->second.local.size();
  erase_if_unused(of(kind), found);
  return count;
}

std::vector<cluster::subscriber_count> pubsub::local_counts() const {
  std::vector<cluster::subscriber_count> counts;
  for (const auto kind : all_subscription_kinds)
    for (const auto& [name, subscribers] : of(kind))
      if (!subscribers.local.empty())
        counts.push_back({kind, name, static_cast<std::uint32_t>(subscribers.local.size())});
  return counts;
}

void pubsub::set_remote_count(replica_id peer, const cluster::subscriber_count& count, bool may_add) {
  if (count.kind > subscription_kind::shard_channel) // the decoder does not check enumerations
    return;
  if (!may_add && !of(count.kind).contains(count.name))
    return;
  const auto entry = find_or_add(count.kind, count.name);
  entry->second.remove_remote(peer);
  if (count.count > 0)
    entry->second.remote.emplace_back(peer, count.count);
  erase_if_unused(of(count.kind), entry);
}

void pubsub::remove_remote_counts(replica_id peer) {
  for (auto& by_name : subscribers_)
    for (auto entry = by_name.begin(); entry != by_name.end();) {
      entry->second.remove_remote(peer);
      entry = erase_if_unused(by_name, entry);
    }
}

std::size_t pubsub::count_receivers(subscription_kind kind, std::string_view channel) const {
  auto count = subscriber_count(kind, channel);
  if (kind == subscription_kind::shard_channel)
    return count;
  channel_matcher matcher(channel, name_count(subscription_kind::pattern));
  for (const auto& [pattern, subscribers] : of(subscription_kind::pattern))
    count += matcher.matches(pattern).value_or(false) ? subscribers.size() : 0;
  return count;
}

std::size_t pubsub::subscriber_count(subscription_kind kind, std::string_view name) const {
  const auto found = of(kind).find(name);
  return found == of(kind).end() ? 0 : found->second.size();
}

std::vector<std::string_view> pubsub::names(subscription_kind kind) const {
  std::vector<std::string_view> result;
  for (const auto& channel : of(kind))
    result.emplace_back(channel.first);
  return result;
}

} // namespace troupe::resp
