#pragma once
// Checks list-append histories for strict serializability: each transaction must appear to execute atomically
// between its invocation and its completion.
//
// Follows Kingsbury and Alvaro 2020, "Elle: Inferring Isolation Anomalies from Experimental Observations".
// With unique elements, the check is complete and takes nearly linear time.

#include "testkit/check/transactions/finding.hpp"

#include <chrono>

namespace troupe::transactions {

struct check_result {
  std::vector<finding> findings;
  /// False if the time limit was reached, so that a shorter cycle may exist.
  bool is_smallest = true;

  bool is_strictly_serializable() const { return findings.empty(); }
};

/// @param time_limit  bounds the search for the shortest cycle; never affects the verdict
check_result check(const history_of_lists& history, std::chrono::nanoseconds time = std::chrono::seconds(10));

} // namespace troupe::transactions
