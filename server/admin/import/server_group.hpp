#pragma once
// Finds the servers that hold the data behind one address.

#include "server/admin/admin_client.hpp"
#include "server/admin/slot_coverage.hpp"

namespace troupe::admin {

enum class server_kind : unsigned char { single, redis_cluster, troupe_shards };

/// An unsharded Troupe is `single` in every topology, and so is a server that refuses INFO.
server_kind kind_of(const endpoint& server);

struct slot_owner {
  endpoint node; ///< the master; for Troupe, any node of the shard that accepts connections
  slot_list slots;
};

/// All functions throw a std::runtime_error if a server fails.
struct server_group {
  /// Asks `server` for the shards of its cluster. Also throws if a slot is unassigned.
  explicit server_group(const endpoint& server);

  /// Whether each owner itself says that it has exactly its `slots`, and that none is on the move. Data that
  /// was read between two calls that return true has every key once.
  bool is_settled() const;

  server_kind kind;
  /// Ordered by their first slot, and those without slots last. A single server owns all.
  std::vector<slot_owner> owners;
};

/// Calls `action` until no slot has moved during a call. Throws after half a minute.
void while_settled(const endpoint& server, const std::function<void(const server_group&)>& action);

/// Completes an address as Redis Cluster writes it: IPv6 has no brackets, and the host may be empty.
/// @param sender  the server that has named it
std::string cluster_address(std::string_view text, const std::string& sender);

} // namespace troupe::admin
