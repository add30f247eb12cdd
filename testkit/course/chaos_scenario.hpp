#pragma once
// Generates scenarios that go further than the course's: shared keys, and more kinds of faults.

#include "testkit/course/scenario.hpp"

#include <array>
#include <cstdint>
#include <set>
#include <string_view>

namespace troupe::course {

/// A replica stays down after a `kill`, and restarts after a `crash`.
enum class chaos_fault { loss, delay, reorder, partition, pause, kill, crash, duplicate };

/// Command-line names, indexed by `chaos_fault`.
inline constexpr std::array<std::string_view, 8> chaos_fault_names{"loss",  "delay", "reorder", "partition",
                                                                   "pause", "kill",  "crash",   "duplicate"};

struct chaos_settings {
  /// Each scenario has a random subset. Crashes and duplicates are left out, because a replica for the
  /// course needs neither a disk nor a way to recognize a repeated request.
  std::set<chaos_fault> faults{chaos_fault::loss,      chaos_fault::delay, chaos_fault::reorder,
                               chaos_fault::partition, chaos_fault::pause, chaos_fault::kill};
  duration lifetime{0}; ///< of the faults and the workload; 0 for a random one
  bool operator==(const chaos_settings&) const = default;
};

/// Adds a random lifetime, workload and faults for five replicas to `base`, whose name, transport and message
/// format it keeps. With the default settings, every eighth seed has a steady load instead of faults.
scenario generate_chaos(scenario base, const chaos_settings& settings, std::uint64_t seed);

/// Turns a scenario of the course into one that is checked for linearizability and progress. If it has no
/// workload, it gets one with the same mix of requests (twice as many for Maelstrom), in which each client
/// has its own keys.
scenario with_linearizability_checks(scenario config, std::uint64_t seed);

} // namespace troupe::course
