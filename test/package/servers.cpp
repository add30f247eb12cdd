// Uses every unstable header of the installed package, and simulates servers.
#include <server/router/state_machine.hpp>
#include <server/sim/redis_client.hpp>
#include <server/sim/server_cluster.hpp>
#include <testkit/cluster/node/node_cluster.hpp>
#include <testkit/cluster/replica/course_cluster.hpp>

int main() {
  troupe::testkit::server_cluster cluster({.trace_file = "servers.jsonl"});
  cluster.put("k", "v");
  cluster.crash_leader();
  return cluster.get("k") == "v" && cluster.verify().empty() ? 0 : 1;
}
