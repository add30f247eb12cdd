#pragma once
// Who listens to which channels on this server.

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

/// SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE. A channel of a shard has nothing to do with another of its name.
enum class listening : unsigned char { to_channel, to_pattern, to_shard };

/// The names that one client listens to.
class subscriptions {
 public:
  using names = std::set<std::string, std::less<>>;

  const names& of(listening kind) const { return names_[static_cast<std::size_t>(kind)]; }
  /// As SUBSCRIBE and the others tell it: channels and patterns are counted together.
  std::size_t count(listening kind) const;
  bool is_empty() const { return bytes_ == 0; }
  std::size_t bytes() const { return bytes_; }

  /// False if it is there already.
  bool add(listening kind, std::string_view name);
  /// False if it is not there.
  bool remove(listening kind, std::string_view name);

 private:
  std::array<names, 3> names_;
  std::size_t bytes_ = 0;
};

class channels {
 public:
  /// Returns how many were told.
  std::size_t publish(listening kind, std::string_view channel, std::string_view message);

  void subscribe(connection& c, listening kind, std::string_view name);
  void unsubscribe(connection& c, listening kind, std::string_view name);
  /// From all.
  void unsubscribe(connection& c);

  /// How many listen to exactly this.
  std::size_t listeners(listening kind, std::string_view name) const;
  /// Those that anybody listens to.
  std::vector<std::string_view> names(listening kind) const;
  bool is_empty() const { return all_[0].empty() && all_[1].empty() && all_[2].empty(); }

 private:
  using clients = std::map<std::uint64_t, connection*>; ///< by their numbers
  using clients_by_name = std::map<std::string, clients, std::less<>>;

  clients_by_name& of(listening kind) { return all_[static_cast<std::size_t>(kind)]; }
  const clients_by_name& of(listening kind) const { return all_[static_cast<std::size_t>(kind)]; }

  std::array<clients_by_name, 3> all_;
};

/// What a client is told that is no answer, as it begins in this protocol: so many parts follow.
std::string pushed(protocol p, std::size_t parts);
void add_text(std::string& to, std::string_view text);

} // namespace troupe::redis
