#pragma once
// The Pub/Sub subscriptions of this node's clients, and the number of subscribers on the other nodes.

#include "server/resp/clients/client_list.hpp"

#include <array>
#include <map>
#include <optional>

namespace troupe::resp {

inline constexpr subscription_kind all_subscription_kinds[] = {
    subscription_kind::channel, subscription_kind::pattern, subscription_kind::shard_channel};

/// Whether a message on this channel or shard channel reaches the subscriber, by name or by pattern.
bool receives(const subscriptions& subscribed, subscription_kind kind, std::string_view channel);

class pubsub {
 public:
  explicit pubsub(client_list& connections) : clients_(connections) {}

  /// Delivers to this node's clients. Returns the number of deliveries on all nodes.
  std::size_t publish(subscription_kind kind, std::string_view channel, std::string_view message);
  /// Publishes a keyspace notification, if its class is in `settings::keyspace_events`.
  void notify(const store::notification& event, std::string_view enabled_classes);

  /// Returns the new number of subscribers on this node, or nullopt if the client was subscribed already.
  std::optional<std::size_t> add(connection& client, subscription_kind kind, std::string_view name);
  /// Returns the new number of subscribers on this node, or nullopt if the client was not subscribed.
  std::optional<std::size_t> remove(connection& client, subscription_kind kind, std::string_view name);

  /// This node's counts, for a peer.
  std::vector<cluster::subscriber_count> local_counts() const;
  /// @param may_add  if false, a name that is not known yet is ignored
  void set_remote_count(replica_id peer, const cluster::subscriber_count& count, bool may_add);
  /// Takes time linear in the number of names.
  void remove_remote_counts(replica_id peer);

  // The rest covers all nodes.

  /// The number that `publish` would return.
  std::size_t count_receivers(subscription_kind kind, std::string_view channel) const;
  /// Counts exact matches only.
  std::size_t subscriber_count(subscription_kind kind, std::string_view name) const;
  /// The channels or patterns that have at least one subscriber.
  std::vector<std::string_view> names(subscription_kind kind) const;
  std::size_t name_count(subscription_kind kind) const { return of(kind).size(); }
  /// The approximate memory of the names.
  std::size_t bytes() const { return bytes_; }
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
  clients_by_name::iterator find_or_add(subscription_kind kind, std::string_view name);
  /// Returns the next entry.
  clients_by_name::iterator erase_if_unused(clients_by_name& names, clients_by_name::iterator entry);

  client_list& clients_;
  std::array<clients_by_name, 3> subscribers_;
  std::size_t bytes_ = 0;
};

/// The header of a push message with `parts` elements: `*` in RESP2, `>` in RESP3.
std::string push_header(protocol version, std::size_t parts);
void append_bulk(std::string& out, std::string_view text);
/// The push message that confirms a change of the client's subscriptions.
/// @param name  nullopt if the client had no subscriptions
std::string format_confirmation(const connection& client, std::string_view event,
                                std::optional<std::string_view> name, subscription_kind kind);

} // namespace troupe::resp
