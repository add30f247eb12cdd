#pragma once
// A request of one of a server node's own clients. It never leaves the node.

#include "server/cluster/log_payload.hpp"

namespace troupe::cluster {

/// Routes a reply to its connection, and to its position among that connection's replies.
struct request_key {
  std::uint64_t client = 0; ///< the CLIENT ID
  std::uint64_t ticket = 0; ///< counts the client's commands
  auto operator<=>(const request_key&) const = default;
  TROUPE_FIELDS("request_key", client, ticket);
};

/// A read or a write. The requests of one client take effect in order.
struct store_request {
  request_key key;
  database_index database = 0;
  cluster::operation operation;
  bool needs_status = false;        ///< the reply must come with the node's status as of that time
  bool may_be_stale = false;        ///< a read that need not be linearizable while `stale-reads` is `yes`
  bool is_reply_suppressed = false; ///< the client will not get the reply, as after CLIENT REPLY OFF
  TROUPE_CODED_FIELDS("store_request", 1, key, database, operation, may_be_stale);
};

} // namespace troupe::cluster
