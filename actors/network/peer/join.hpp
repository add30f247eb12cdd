#pragma once
#include "actors/network/asio.hpp"
#include "protocol/types.hpp"

#include <boost/asio/ssl/context.hpp>

#include <cstdint>
#include <string>

namespace troupe::net {

struct joined {
  replica_id id;
  std::string cluster; ///< its name
};

struct request_to_join {
  std::string name;
  std::uint16_t port;           ///< for other servers
  std::uint32_t version;        ///< the newest one of the commands that it knows
  std::string password = {};    ///< empty: none
  asio::ssl::context* tls = {}; ///< null: clients connect in the clear
};

/// Asks a server of a cluster to take another one in, as a Redis client would, and waits for the answer.
/// @param member  `HOST:PORT`, where it takes clients
/// @throws std::runtime_error that says why it did not
joined join(const std::string& member, const request_to_join& r);

} // namespace troupe::net
