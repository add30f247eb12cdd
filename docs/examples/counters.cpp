// Tests the counters in one process, on virtual time: first through the crash of a leader, and then under
// random faults.

#include "counters.hpp"

#include <troupe/testkit.hpp>

#include <iostream>

int main() {
  troupe::testkit::typed_cluster<counters> cluster({.replicas = 5, .seed = 7});
  const auto before = cluster.execute(increment{"visits"});
  cluster.crash_leader();
  const auto after = cluster.execute(increment{"visits"}); // waits for the new leader
  std::cout << "before the crash: " << troupe::show(before) << ", after it: " << troupe::show(after) << '\n';

  const auto failure = troupe::testkit::run_chaos<counters>({.runs = 20}); // random commands and faults
  std::cout << (failure ? failure->report : "20 runs with random faults passed") << '\n';
  return after == 2U && cluster.verify().empty() && !failure ? 0 : 1;
}
