#pragma once
// The Pub/Sub subscriptions of this node's clients, and the number of subscribers on the other nodes.

#include "protocol/types.hpp"
#include "server/cluster/client_messages.hpp"
#include "server/resp/wire/reply_encoder.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::resp {

class connection;
class server_state;

using cluster::subscription_kind;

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
  explicit pubsub(server_state& server) : server_(server) {}

  /// Delivers to this node's clients. Returns the number of deliveries on all nodes.
  std::size_t publish(subscription_kind kind, std::string_view channel, std::string_view message);

  void subscribe(connection& client, subscription_kind kind, std::string_view name);
  void unsubscribe(connection& client, subscription_kind kind, std::string_view name);
  /// Removes all subscriptions of the client.
  void unsubscribe(connection& client);
  /// Unsubscribes all clients from the shard channels that have left, and tells them.
  void end_shard_subscriptions(const std::function<bool(std::string_view)>& has_left);

  /// This node's counts, for a peer.
  std::vector<cluster::subscriber_count> local_counts() const;
  void set_remote_count(replica_id peer, cluster::subscriber_count count);
  /// Takes time linear in the number of names.
  void remove_remote_counts(replica_id peer);

  // The rest covers all nodes.

  /// Counts exact matches only.
  std::size_t subscriber_count(subscription_kind kind, std::string_view name) const;
  /// The channels or patterns that have at least one subscriber.
  std::vector<std::string_view> names(subscription_kind kind) const;
  std::size_t name_count(subscription_kind kind) const { return of(kind).size(); }
  bool is_empty() const {
    return subscribers_[0].empty() && subscribers_[1].empty() && subscribers_[2].empty();
  }

 private:
  struct clients {
    std::map<std::uint64_t, connection*> local;               ///< by client id
    std::vector<std::pair<replica_id, std::uint32_t>> remote; ///< the counts that are not 0

    std::size_t size() const;
    void remove_remote(replica_id peer);
  };
  using clients_by_name = std::map<std::string, clients, std::less<>>;

  clients_by_name& of(subscription_kind kind) { return subscribers_[static_cast<std::size_t>(kind)]; }
  const clients_by_name& of(subscription_kind kind) const {
    return subscribers_[static_cast<std::size_t>(kind)];
  }

  server_state& server_;
  std::array<clients_by_name, 3> subscribers_;
};

/// The header of a push message with `parts` elements: `*` in RESP2, `>` in RESP3.
std::string push_header(protocol version, std::size_t parts);
void append_bulk(std::string& out, std::string_view text);
/// The push message that confirms a change of the client's subscriptions.
/// @param name  nullopt if the client had no subscriptions
std::string format_confirmation(const connection& client, std::string_view event,
                                std::optional<std::string_view> name, subscription_kind kind);

} // namespace troupe::resp
