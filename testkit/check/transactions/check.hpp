#pragma once
// Could a store that does one transaction at a time, each at some instant between its begin and its end, have
// given these answers? Then a history is strictly serializable.
//
// The method is that of Kingsbury and Alvaro 2020, "Elle: Inferring Isolation Anomalies from Experimental
// Observations". For lists of unique elements it misses nothing and takes nearly linear time.

#include "testkit/check/transactions/finding.hpp"

#include <chrono>

namespace troupe::transactions {

struct check_result {
  std::vector<finding> findings; ///< none if the history is strictly serializable
  /// False if the time was over before the smallest cycle was found: then there may be a smaller one.
  bool is_smallest = true;

  bool is_strictly_serializable() const { return findings.empty(); }
};

/// @param time  for the search for the smallest cycle; the verdict never waits for it
check_result check(const history_of_lists& history, std::chrono::nanoseconds time = std::chrono::seconds(10));

} // namespace troupe::transactions
