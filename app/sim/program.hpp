#pragma once
// troupe-sim: runs scenarios against replicas and grades the results.

namespace troupe::testkit::chaos {
class target;
class sharded_simulation;
} // namespace troupe::testkit::chaos

namespace troupe::sim {

/// The program's main function. Returns its exit status.
/// @param server  the target of `chaos --server`; see app/server_tools.hpp
/// @param shards  likewise, for `chaos --server --shards`
int run_simulator(int argc, char** argv, const testkit::chaos::target* server = nullptr,
                  const testkit::chaos::sharded_simulation* shards = nullptr);

} // namespace troupe::sim
