#pragma once
// Shrinks a non-linearizable history to a minimal counterexample.

#include "testkit/check/history/search.hpp"

#include <span>

namespace troupe::history {

/// Precondition: a search over `ops` returned `not_linearizable`, and `furthest` is its search::furthest().
/// If the budget runs out, the counterexample is valid but may not be minimal.
counterexample find_counterexample(std::span<const search_operation> ops, const key_history& history,
                                   std::uint32_t furthest, budget& search_budget);

} // namespace troupe::history
