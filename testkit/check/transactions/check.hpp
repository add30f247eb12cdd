#pragma once
// Checks list-append histories for strict serializability: each transaction must appear to execute atomically
// between its invocation and its completion.
//
// Follows Kingsbury and Alvaro 2020, "Elle: Inferring Isolation Anomalies from Experimental Observations".
// With unique elements, the check is complete and takes nearly linear time.

#include "testkit/check/transactions/anomaly.hpp"

#include <chrono>

namespace troupe::transactions {

struct check_result {
  std::vector<anomaly> anomalies;
  /// False if the time limit was reached, so that a shorter cycle may exist.
  bool is_shortest = true;

  bool is_strictly_serializable() const { return anomalies.empty(); }
};

/// @param time_limit  bounds the search for the shortest cycle; never affects the verdict
check_result check(const list_append_history& history,
                   std::chrono::nanoseconds time_limit = std::chrono::seconds(10));

} // namespace troupe::transactions
