#pragma once
// Joining a cluster through the client port of a member. These functions block, and throw a
// std::runtime_error that starts with the member's address.

#include "server/net/resp_client.hpp"
#include "server/peer/tcp_transport.hpp"

namespace troupe::network {

struct join_result {
  replica_id id;
  std::string cluster; ///< the cluster name
};

/// Asks a member for its peer address.
/// @param member  the member's client address, `HOST:PORT`
host_port query_peer_address(const std::string& member, const resp_client::credentials& login);

/// Has the member connect back to this node, and only then sends TROUPE JOIN. So a node that cannot be
/// reached changes nothing, and in particular does not replace a member of the same name.
/// @param transport  listens and has this node's name; no other thread may run its io_context
/// @param version  the highest command version that this node supports
join_result join(const std::string& member, const resp_client::credentials& login, tcp_transport& transport,
                 std::uint32_t version);

} // namespace troupe::network
