#pragma once
// The Pub/Sub subscriptions on this node.

#include "actors/network/redis/answer.hpp"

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
enum class listening : unsigned char { to_channel, to_pattern, to_shard };

/// The subscriptions of one client.
class subscriptions {
 public:
  using names = std::set<std::string, std::less<>>;

  const names& of(listening kind) const { return names_[static_cast<std::size_t>(kind)]; }
  /// The count that SUBSCRIBE reports: channels and patterns are counted together.
  std::size_t count(listening kind) const;
  bool is_empty() const { return bytes_ == 0; }
  std::size_t bytes() const { return bytes_; }

  /// Returns false if already subscribed.
  bool add(listening kind, std::string_view name);
  /// Returns false if not subscribed.
  bool remove(listening kind, std::string_view name);

 private:
  std::array<names, 3> names_;
  std::size_t bytes_ = 0;
};

class channels {
 public:
  /// Returns the number of deliveries.
  std::size_t publish(listening kind, std::string_view channel, std::string_view message);

  void subscribe(connection& c, listening kind, std::string_view name);
  void unsubscribe(connection& c, listening kind, std::string_view name);
  /// Removes all subscriptions of the client.
  void unsubscribe(connection& c);

  /// Counts exact matches only.
  std::size_t listeners(listening kind, std::string_view name) const;
  /// The channels or patterns that have at least one subscriber.
  std::vector<std::string_view> names(listening kind) const;
  bool is_empty() const { return all_[0].empty() && all_[1].empty() && all_[2].empty(); }

 private:
  using clients = std::map<std::uint64_t, connection*>; ///< by client id
  using clients_by_name = std::map<std::string, clients, std::less<>>;

  clients_by_name& of(listening kind) { return all_[static_cast<std::size_t>(kind)]; }
  const clients_by_name& of(listening kind) const { return all_[static_cast<std::size_t>(kind)]; }

  std::array<clients_by_name, 3> all_;
};

/// The header of a push message with `parts` elements: `*` in RESP2, `>` in RESP3.
std::string pushed(protocol p, std::size_t parts);
void add_text(std::string& to, std::string_view text);

} // namespace troupe::redis
