#pragma once
// Verifies linearizability without a search, given a witness: the order of the writes, usually from the log.

#include "testkit/check/history/history.hpp"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace troupe::history {

/// Checks whether the reads can be interleaved with the writes in the given order. Returns nullopt if so,
/// which proves linearizability. Otherwise returns a one-line reason; `check` may still find another order.
/// O(n log n), regardless of concurrency.
///
/// @param writes  distinct history indices of the writes that took effect or completed as not applied; all
///   other writes are assumed never to have taken effect
std::optional<std::string> find_order_violation(const operations& history,
                                                const std::vector<std::size_t>& writes);

} // namespace troupe::history
