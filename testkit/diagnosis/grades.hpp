#pragma once
// Gives each bad tier and each missed rate of the course its main cause. Private to this folder.

#include "testkit/course/grade.hpp"
#include "testkit/diagnosis/analysis.hpp"
#include "testkit/diagnosis/raft_run.hpp"

namespace troupe::diagnosis {

/// From this tier on, the course gives less than full credit.
inline constexpr int first_bad_tier = 2;

/// False if a replica has died or hung, which explains all figures.
inline bool has_meaningful_grades(const course::run_stats& stats) {
  return stats.deaths.empty() && stats.hangs.empty();
}

/// Adds the explanations to `result`, which has its findings.
void explain_grades(const raft_run& run, const course::scenario& scenario, const course::run_stats& stats,
                    analysis& result);

} // namespace troupe::diagnosis
