#pragma once
#include "actors/network/redis/command_table.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::redis {

/// A server of this cluster, as a client would connect to it.
struct reachable {
  std::string id; ///< 40 characters, as those of Redis's nodes
  std::string host;
  std::uint16_t port;
  std::uint16_t sentinel_port; ///< 0: it has none
  bool is_here;
  bool leads;
};

/// All that are heard now: at least this one. First of all the leader, who answers soonest, or this server.
std::vector<reachable> reachable_servers(const call& c);

} // namespace troupe::redis
