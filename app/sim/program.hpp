#pragma once
// troupe-sim: runs scenarios against replicas and grades the results.

namespace troupe::testkit::chaos {
class target;
} // namespace troupe::testkit::chaos

namespace troupe::sim {

/// The program's main function. Returns its exit status.
/// @param server  the target of `chaos --server`; see app/server_tools.hpp
int run_simulator(int argc, char** argv, const testkit::chaos::target* server = nullptr);

} // namespace troupe::sim
