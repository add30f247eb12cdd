#pragma once
// Grades a run by the course's rules; see docs/simulator.md.

#include "testkit/course/run_log.hpp"
#include "testkit/course/scenario.hpp"

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::course {

/// Performance tiers for messages, failures, duplicates and median latency, in that order.
using tiers = std::array<int, 4>;
/// The worst tier. An incorrect run receives it in every category.
inline constexpr int worst_tier = 3;

struct verdict {
  std::vector<std::string> failed_checks; ///< one line each; empty if the run was correct
  std::optional<course::tiers> tiers;     ///< nullopt if the scenario has no benchmarks

  std::vector<std::string> warnings{}; ///< reasons to distrust a pass
  /// What a run that has passed should have tested, but has not. These are among the warnings too, and do not
  /// affect the course's grade.
  std::vector<std::string> untested{};

  bool passed() const { return failed_checks.empty(); }
  bool is_inconclusive() const { return !untested.empty(); }
};

/// The index of the first limit that `value` is strictly below, or 3.
int tier_of(double value, const tier_limits& limits);

/// The checks of a steady workload that a run has failed.
struct missed_rates {
  bool answers = false; ///< too many requests are unanswered, or nothing was stored
  bool generated_gets = false;
  bool messages = false;
  std::vector<std::string> lines; ///< as in verdict::failed_checks
};

missed_rates find_missed_rates(const scenario& scenario, const run_stats& stats);

/// Whether a run that is still in progress will fail, whatever its replicas do.
bool is_bound_to_fail(const scenario& scenario, const run_stats& stats);

/// A partial run that has not failed gets no tiers.
verdict grade(const scenario& scenario, const run_stats& stats);

} // namespace troupe::course
