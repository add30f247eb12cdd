#pragma once
// Executes the runs of a command, and reports their results.

#include "app/sim/options.hpp"

namespace troupe::sim {

enum exit_status { all_passed = 0, some_failed = 1, inconclusive = 2, bad_input = 2, interrupted = 130 };

/// Must be called before any thread is started. Throws std::runtime_error for bad input and write errors.
exit_status simulate(const options& opts);

} // namespace troupe::sim
