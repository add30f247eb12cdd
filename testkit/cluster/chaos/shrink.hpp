#pragma once
#include "testkit/cluster/chaos/schedule.hpp"

#include <functional>

namespace troupe::testkit::chaos {

/// Runs a part of a schedule, and returns the name of the violated invariant, or "" if it passes.
using rerun_fn = std::function<std::string(const selection&)>;

struct shrink_result {
  selection items;
  std::size_t reruns = 0;
  bool is_minimal = false; ///< removing any one item hides the failure; false if `max_reruns` was reached
};

/// Removes faults and requests as long as the same invariant is violated (delta debugging: Zeller and
/// Hildebrandt 2002). Precondition: running `items` violates `invariant`.
shrink_result shrink(selection items, const std::string& invariant, const rerun_fn& rerun,
                     std::size_t max_reruns);

/// Like `shrink`, but also removes any two requests, and any consecutive ones, once few are left. Commands
/// that undo each other, such as a push and a pop, can only be removed together. It then tries to replace
/// consecutive ones with one that it has removed, which cuts a detour short.
/// @param requests  those of `items`
shrink_result shrink_sequence(selection items, const std::vector<planned_request>& requests,
                              const std::string& invariant, const rerun_fn& rerun, std::size_t max_reruns);

} // namespace troupe::testkit::chaos
