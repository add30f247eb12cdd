#pragma once
// Chaos testing of the Redis server. Clients run random commands, transactions, counters and locks against
// one or more nodes, under crashes, partitions, membership changes, memory limits and wall clock jumps.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace troupe::testkit::chaos {

struct server_run_result {
  std::vector<std::string> violations;
  std::size_t requests = 0;
  std::size_t committed = 0;
  std::size_t kills = 0;
  std::size_t elections = 0; ///< successful elections
};

/// Deterministic for a given seed.
server_run_result run_server_chaos(std::uint64_t seed);

} // namespace troupe::testkit::chaos
