#pragma once
// Distribution of each metric over the runs of a scenario. The median alone would hide outliers.

#include "app/sim/runs/run_result.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace troupe::sim {

/// Latencies and times are in seconds.
struct distribution {
  std::string_view metric; ///< key in the JSON report
  double min = 0;
  double median = 0;
  double p99 = 0; ///< nearest-rank percentile
  double max = 0;
};

/// Averages the two middle values of an even count. Precondition: `values` is not empty.
double median(std::vector<double> values);

/// Omits metrics that no run has a value for. Precondition: `runs` is not empty.
std::vector<distribution> distributions_of(const std::vector<const run_result*>& runs);

/// Formats a table with one line per metric.
std::string format_distribution_table(const std::string& scenario,
                                      const std::vector<distribution>& distributions);

} // namespace troupe::sim
