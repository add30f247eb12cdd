#pragma once
// Chaos testing of the Redis server. Clients run random commands, transactions, counters and locks against
// one or more nodes, under crashes, partitions, membership changes, memory limits and wall clock jumps.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace troupe::chaos {

struct server_outcome {
  std::vector<std::string> broken;
  std::size_t requests = 0;
  std::size_t committed = 0;
  std::size_t kills = 0;
  std::size_t leaders = 0; ///< successful elections
};

/// Deterministic for a given seed.
server_outcome play_server(std::uint64_t seed);

} // namespace troupe::chaos
