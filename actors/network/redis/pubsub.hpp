#pragma once
// The Pub/Sub subscriptions on this node.

#include "actors/network/redis/reply_encoder.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::redis {

class connection;

/// SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE. Shard channels have their own namespace.
enum class subscription_kind : unsigned char { channel, pattern, shard_channel };

/// The subscriptions of one client.
class subscriptions {
 public:
  using names = std::set<std::string, std::less<>>;

  const names& of(subscription_kind kind) const { return names_[static_cast<std::size_t>(kind)]; }
  /// The count that SUBSCRIBE reports: channels and patterns are counted together.
  std::size_t count(subscription_kind kind) const;
  /// Whether a message on this channel or shard channel reaches the client, by name or by pattern.
  bool receives(subscription_kind kind, std::string_view channel) const;
  bool is_empty() const { return bytes_ == 0; }
  std::size_t bytes() const { return bytes_; }

  /// Returns false if already subscribed.
  bool add(subscription_kind kind, std::string_view name);
  /// Returns false if not subscribed.
  bool remove(subscription_kind kind, std::string_view name);

 private:
  std::array<names, 3> names_;
  std::size_t bytes_ = 0;
};

class pubsub {
 public:
  /// Returns the number of deliveries.
  std::size_t publish(subscription_kind kind, std::string_view channel, std::string_view message);

  void subscribe(connection& client, subscription_kind kind, std::string_view name);
  void unsubscribe(connection& client, subscription_kind kind, std::string_view name);
  /// Removes all subscriptions of the client.
  void unsubscribe(connection& client);

  /// Counts exact matches only.
  std::size_t subscriber_count(subscription_kind kind, std::string_view name) const;
  /// The channels or patterns that have at least one subscriber.
  std::vector<std::string_view> names(subscription_kind kind) const;
  bool is_empty() const {
    return subscribers_[0].empty() && subscribers_[1].empty() && subscribers_[2].empty();
  }

 private:
  using clients = std::map<std::uint64_t, connection*>; ///< by client id
  using clients_by_name = std::map<std::string, clients, std::less<>>;

  clients_by_name& of(subscription_kind kind) { return subscribers_[static_cast<std::size_t>(kind)]; }
  const clients_by_name& of(subscription_kind kind) const {
    return subscribers_[static_cast<std::size_t>(kind)];
  }

  std::array<clients_by_name, 3> subscribers_;
};

/// The header of a push message with `parts` elements: `*` in RESP2, `>` in RESP3.
std::string push_header(protocol version, std::size_t parts);
void append_bulk(std::string& out, std::string_view text);

} // namespace troupe::redis
