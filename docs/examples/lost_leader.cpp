// Leader failover: the client only sees a delay.
//
// Runs five replicas in this process on virtual time. The seed determines the whole run.

#include <troupe/testkit.hpp>

#include <cstdio>

using namespace std::chrono_literals;

int main() try {
  troupe::testkit::test_cluster cluster({.replicas = 5, .seed = 7});
  const auto first = cluster.elect();
  std::printf("%s is leader in term %llu\n", to_string(first).c_str(),
              static_cast<unsigned long long>(cluster.term(first).value));

  cluster.put("colour", "blue");
  cluster.crash(first);
  const auto crashed_at = cluster.now();
  const auto colour = cluster.get("colour"); // waits for the new leader
  if (colour != "blue")
    return 1;
  const std::chrono::duration<double, std::milli> pause = cluster.now() - crashed_at;
  std::printf("%s crashed; %s replied after %.1f ms of virtual time: %s\n", to_string(first).c_str(),
              to_string(*cluster.leader()).c_str(), pause.count(), colour->c_str());

  cluster.start(first); // recovers from its storage
  cluster.run_for(2s);
  std::printf("%s restarted and has: %s\n", to_string(first).c_str(), cluster.value(first, "colour").c_str());

  // Check the Raft invariants and all replies.
  for (const auto& violation : cluster.verify())
    std::printf("violation: %s\n", violation.c_str());
  return cluster.verify().empty() ? 0 : 1;
} catch (const troupe::testkit::usage_error& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 2;
}
