#pragma once
// troupe-sim: runs scenarios against replicas and grades the results.

namespace troupe::sim {

/// The program's main function. Returns its exit status.
int run_simulator(int argc, char** argv);

} // namespace troupe::sim
