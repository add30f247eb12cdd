// Servers that start with --initial-cluster and empty directories.

#include "server/test/sim/server_fixture.hpp"

namespace troupe::test::initial_cluster_test {
namespace {

using namespace std::chrono_literals;

testkit::server_cluster_options listed(std::size_t replicas, std::uint64_t seed = 1) {
  testkit::server_cluster_options options{.replicas = replicas, .seed = seed};
  options.server.listed_nodes = 3;
  return options;
}

void require_service(server_fixture& cluster) {
  REQUIRE(cluster.run_until([&] { return cluster.has_full_membership(); }, cluster.now() + 30s));
  REQUIRE(cluster.put("key", "value"));
}

void lose_disk(server_fixture& cluster, replica_id node) {
  cluster.crash(node);
  cluster.wipe(node);
  cluster.start(node);
}

} // namespace

TEST_CASE("initial cluster: founding survives a power loss at every disk operation") {
  for (std::size_t operation = 1;; ++operation) {
    CAPTURE(operation);
    server_fixture cluster(listed(3, operation));
    cluster.crash_in_write(node_a, operation);
    REQUIRE(cluster.run_until([&] { return cluster.running(node_a) || !cluster.is_alive(node_a); },
                              cluster.now() + 10s));
    if (cluster.running(node_a))
      break;
    cluster.crash(node_a);
    cluster.clear_disk_faults(node_a);
    cluster.start(node_a);
    require_service(cluster);
    CHECK(cluster.member_of(node_a) == node_a);
  }
}

TEST_CASE("initial cluster: founding survives a lost disk after every step") {
  for (std::size_t steps = 0;; ++steps) {
    CAPTURE(steps);
    server_fixture cluster(listed(3));
    for (std::size_t step = 0; step < steps; ++step)
      cluster.step();
    const bool is_founded = cluster.running_nodes().size() == 3;
    lose_disk(cluster, node_a);
    require_service(cluster);
    if (is_founded)
      break;
  }
}

TEST_CASE("initial cluster: a removed node with the highest id is stopped whenever it starts") {
  server_fixture cluster(listed(5));
  require_service(cluster);
  const auto last = cluster.node_of({4});
  cluster.crash(last);
  REQUIRE(cluster.execute({"TROUPE", "REMOVE", cluster.name_of(last)}) == "+OK\r\n");
  cluster.run_for(5s);
  REQUIRE(cluster.execute({"TROUPE", "CHECKSUM"}) == "+OK\r\n"); // the snapshot does not mention the node
  cluster.run_for(1s);
  for (const auto node : cluster.running_nodes()) {
    cluster.crash(node);
    cluster.start(node);
  }
  cluster.run_for(5s);
  cluster.start(last);
  CHECK(cluster.run_until([&] { return cluster.was_removed(last); }, cluster.now() + 10s));
}

} // namespace troupe::test::initial_cluster_test
