#pragma once
// Chaos runs of several clusters that form one store. A `target` cannot provide them, because `run_schedule`
// steps a single cluster.

#include "testkit/cluster/chaos/run.hpp"

namespace troupe::testkit::chaos {

/// The counts of `run_result` are sums over all shards.
struct sharded_result : run_result {
  std::uint64_t completed_moves = 0;
  std::uint64_t cancelled_moves = 0;
};

class sharded_simulation {
 public:
  virtual ~sharded_simulation() = default;

  /// Like `generate_schedule`, but ignores `options.target`. The result can be described and shrunk like any
  /// other schedule. Precondition: shards >= 2.
  virtual schedule generate(std::uint64_t seed, const schedule_options& options,
                            std::size_t shards) const = 0;
  /// Like `run_schedule`. There is no trace, because the nodes of different shards have the same ids.
  virtual sharded_result run(const schedule& plan, const event_logger& logger) const = 0;
};

} // namespace troupe::testkit::chaos
