#pragma once
// Shared by the chaos tests of the replica and of the server.

#include "test/support/seeds.hpp"
#include "testkit/cluster/chaos/schedule.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>

namespace troupe::test {

/// The number of seeds of a chaos test.
inline std::uint64_t chaos_seeds() { return seed_count(100); }

/// Checks the timeouts, clocks and faults of 500 schedules. Returns the kinds of faults in them.
inline std::set<testkit::chaos::fault_kind> check_generated_schedules(const testkit::chaos::target& target) {
  std::set<testkit::chaos::fault_kind> kinds;
  for (std::uint64_t seed = 1; seed <= 500; ++seed) {
    CAPTURE(seed);
    const auto plan =
        testkit::chaos::generate_schedule(seed, {.faults = {}, .durable = seed % 2 == 0, .target = &target});
    CHECK_FALSE(raft::validate_options(plan.setup.raft).has_value());
    const auto [slowest, fastest] =
        std::minmax_element(plan.setup.clock_rates.begin(), plan.setup.clock_rates.end());
    // The lease on the slowest clock expires before leader stickiness on the fastest.
    CHECK(plan.setup.raft.lease.count() * *fastest < plan.setup.raft.election_timeout_min.count() * *slowest);
    CHECK(
        std::is_sorted(plan.faults.begin(), plan.faults.end(), [](auto& a, auto& b) { return a.at < b.at; }));
    for (const auto& spec : plan.faults) {
      kinds.insert(spec.kind);
      CHECK(spec.at + spec.length <= plan.fault_phase);
      CHECK_FALSE(spec.targets.empty());
      for (auto id : spec.targets)
        CHECK(id.value < plan.setup.replicas);
    }
  }
  return kinds;
}

} // namespace troupe::test
