#pragma once
#include "testkit/cluster/chaos/run.hpp"

#include <cstddef>
#include <functional>

namespace troupe::testkit::chaos {

/// Runs a schedule and returns the name of the violated invariant, or "" if it passes.
using rerun_fn = std::function<std::string(const schedule&)>;

struct shrink_result {
  chaos::schedule schedule;
  std::size_t reruns = 0;
  bool is_minimal = false; ///< removing any one item hides the failure; false if `max_reruns` was reached
};

/// Removes faults and requests as long as the same invariant is violated (delta debugging: Zeller and
/// Hildebrandt 2002). Precondition: running `plan` violates `invariant`.
shrink_result shrink(schedule plan, const std::string& invariant, const rerun_fn& rerun,
                     std::size_t max_reruns);

/// Like `shrink`, but also removes any two requests, and any consecutive ones, once few are left. Commands
/// that undo each other, such as a push and a pop, can only be removed together. It then tries to replace
/// consecutive ones with one that it has removed, which cuts a detour short.
shrink_result shrink_sequence(schedule plan, const std::string& invariant, const rerun_fn& rerun,
                              std::size_t max_reruns);

} // namespace troupe::testkit::chaos
