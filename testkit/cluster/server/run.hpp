#pragma once
// Chaos for Redis clients: random commands in pipelines and transactions, counters and locks, one server or
// several, which are killed, cut off from each other or have little memory, and a date that jumps.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace troupe::chaos {

struct server_outcome {
  std::vector<std::string> broken; ///< rules, in words
  std::size_t requests = 0;
  std::size_t committed = 0;
  std::size_t kills = 0;
  std::size_t leaders = 0; ///< that were elected
};

/// Everything in it follows from the seed.
server_outcome play_server(std::uint64_t seed);

} // namespace troupe::chaos
