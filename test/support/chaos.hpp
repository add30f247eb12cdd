#pragma once
// Shared by the chaos tests of the replica and of the server.

#include "protocol/raft/options.hpp"
#include "test/support/seeds.hpp"
#include "testkit/cluster/chaos/schedule.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>

namespace troupe::test {

/// The number of seeds of a chaos test.
inline std::uint64_t chaos_seeds() { return seed_count(100); }

/// Checks the timeouts, clocks and faults of 500 schedules, and that they have each kind that `--faults`
/// accepts.
void check_generated_schedules(const auto& generate) {
  std::set<std::string_view> kinds;
  for (std::uint64_t seed = 1; seed <= 500; ++seed) {
    CAPTURE(seed);
    const auto plan = generate(seed);
    CHECK(raft::validate_options(plan.setup.raft).has_value());
    const auto [slowest, fastest] =
        std::minmax_element(plan.setup.clock_rates.begin(), plan.setup.clock_rates.end());
    // The lease on the slowest clock expires before leader stickiness on the fastest.
    CHECK(plan.setup.raft.lease.count() * *fastest < plan.setup.raft.election_timeout_min.count() * *slowest);
    CHECK(
        std::is_sorted(plan.faults.begin(), plan.faults.end(), [](auto& a, auto& b) { return a.at < b.at; }));
    for (const auto& spec : plan.faults) {
      kinds.insert(name_of(spec));
      CHECK(spec.at + spec.length <= plan.fault_phase);
      CHECK_FALSE(spec.targets.empty());
      for (auto id : spec.targets)
        CHECK(id.value < plan.setup.replicas);
    }
  }
  const auto listed = testkit::chaos::fault_names<decltype(generate(1).faults.front().kind)>();
  CHECK(kinds.size() == listed.size());
  CHECK(kinds == std::set(listed.begin(), listed.end()));
}

} // namespace troupe::test
