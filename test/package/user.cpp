// Smoke test for the installed package: a leader failover in an in-process cluster.
#include <testkit/cluster/test_cluster.hpp>

#include <cstdio>

int main() {
  troupe::testkit::test_cluster cluster({.replicas = 3, .seed = 1});
  cluster.elect();
  cluster.put("k", "v");
  cluster.crash_leader();
  const auto value = cluster.get("k");
  std::printf("%s\n", value.value_or("nothing").c_str());
  return value == "v" && cluster.verify().empty() ? 0 : 1;
}
