#pragma once
// The replies to PUBLISH and SPUBLISH. The store does not know the subscribers, so the client's node writes
// them. See docs/decisions/0025-one-server-seen-from-any-node.md.

#include "server/store/result.hpp"

#include <span>
#include <string>
#include <string_view>

namespace troupe::resp {

struct receiver_count {
  store::reply_position command;
  std::size_t receivers = 0;
};

/// Returns the reply to a request that has published.
/// @param store_reply  has the replies to the other commands, if the request is a transaction
/// @param counts  at least one, in the order of the commands
std::string reply_with_counts(std::string_view store_reply, std::span<const receiver_count> counts);

} // namespace troupe::resp
