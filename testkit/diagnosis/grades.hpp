#pragma once
// Gives each bad tier and each missed rate of the course its main cause, and each tier a remedy. Private to
// this folder.

#include "testkit/course/grade.hpp"
#include "testkit/diagnosis/analysis.hpp"
#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis {

/// From this tier on, the course gives less than full credit.
inline constexpr int first_bad_tier = 2;

/// False if a replica has died or hung, which explains all figures, or if the run was cut short.
inline bool has_meaningful_grades(const course::run_stats& stats) {
  return stats.deaths.empty() && stats.hangs.empty() && !stats.is_partial;
}

/// Adds the explanations to `result`, which has its findings.
void explain_grades(const rules::checked_run& run, analysis& result);

} // namespace troupe::diagnosis
