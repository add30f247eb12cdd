#pragma once
#include "testkit/cluster/chaos/run.hpp"

#include <cstddef>
#include <functional>

namespace troupe::chaos {

/// Runs a schedule and returns the name of the violated invariant, or "" if it passes.
using trial = std::function<std::string(const schedule&)>;

struct shrunk {
  chaos::schedule schedule;
  std::size_t trials = 0;
  bool smallest = false; ///< removing any one item hides the failure; false if `max_trials` was reached
};

/// Removes faults and requests as long as the same invariant is violated (delta debugging: Zeller and
/// Hildebrandt 2002). Precondition: running `plan` violates `invariant`.
shrunk shrink(schedule s, const std::string& rule, const trial& t, std::size_t most_trials);

} // namespace troupe::chaos
