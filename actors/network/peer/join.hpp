#pragma once
#include "actors/network/asio.hpp"
#include "protocol/types.hpp"

#include <boost/asio/ssl/context.hpp>

#include <cstdint>
#include <string>

namespace troupe::network {

struct join_result {
  replica_id id;
  std::string cluster; ///< the cluster name
};

struct join_options {
  std::string name;
  std::uint16_t port;           ///< the peer port
  std::uint32_t version;        ///< the highest command version that the node supports
  std::string password = {};    ///< empty if none
  asio::ssl::context* tls = {}; ///< null if the client port is plaintext
  std::string user = {};        ///< empty for the default user
};

/// Sends TROUPE JOIN to a cluster member and blocks until it replies.
/// @param member  the member's client address, `HOST:PORT`
/// @throws std::runtime_error if the connection fails or the request is rejected
join_result join(const std::string& member, const join_options& options);

} // namespace troupe::network
