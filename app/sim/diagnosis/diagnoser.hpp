#pragma once
// Plays the runs of a diagnosis, and writes its files.

#include "app/sim/diagnosis/report.hpp"

namespace troupe::sim {

struct diagnose_options : options {
  bool knows_transport = false;
  std::vector<std::string> only; ///< the names of runs; empty for all
  std::optional<double> time_limit_s;
};

/// Prints its progress, and each finding when it is first seen, to standard error. Once `stop_fd` is
/// readable, it returns what it has, without source lines and timelines.
diagnosis_report run_diagnosis(const diagnose_options& opts, const watchdog& guard, int stop_fd);

} // namespace troupe::sim
