#pragma once
// Aggregates run results per scenario and formats the text report.

#include "app/sim/reports/distribution.hpp"
#include "app/sim/runs/run_result.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::sim {

struct scenario_summary {
  std::string scenario;
  std::size_t runs = 0;
  std::size_t passed = 0;
  // Medians over the runs.
  double total_msgs = 0;
  double failures = 0;
  double duplicates = 0;
  std::optional<double> median_latency; ///< seconds; ignores runs without replies
  /// Median grading tier of each metric, from 0 (best) to 3. With an even number of runs, the worse of the
  /// two middle values.
  std::optional<course::tiers> tiers;
  std::vector<distribution> distributions;
};

/// Returns one row per scenario, in order of first appearance.
std::vector<scenario_summary> summarize(const std::vector<run_result>& results);
/// Sum of the median tiers over all metrics and scenarios. Lower is better.
int tier_sum(const std::vector<scenario_summary>& rows);

/// The grade table, with one line per scenario.
std::string format_table(const std::vector<scenario_summary>& rows, bool colour);
/// Metric distributions of the scenarios that ran more than once.
std::string format_distributions(const std::vector<scenario_summary>& rows);
/// One line per failed check, unanswered request and replica error, and then the verdict. What the faults of
/// a scenario make unavoidable is only counted for a run that passed, unless `is_verbose`.
std::string format_problems(const std::vector<run_result>& results, bool colour, bool is_verbose);

/// Explains the bad tiers and missed rates of each scenario, each from the first run that has it.
std::string format_grades(const std::vector<run_result>& results);
/// For a single run, the advice that `format_grades` has not given.
std::string format_advice(const std::vector<run_result>& results);
/// The names of the rules that the runs have violated, with their counts; empty if there are none.
std::string list_violations(const std::vector<run_result>& results);

/// The totals of chaos runs with processes, their warnings, and the verdict.
std::string format_chaos_summary(const std::vector<run_result>& results);

/// A line with the combined event hash of all virtual runs; empty if there are none.
std::string format_hash(const std::vector<run_result>& results);

} // namespace troupe::sim
