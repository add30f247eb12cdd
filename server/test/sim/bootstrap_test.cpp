// Servers that found, join, grow and restore a cluster.

#include "server/test/sim/server_fixture.hpp"

namespace troupe::test::initial_cluster_test {
namespace {

using namespace std::chrono_literals;

using testkit::cluster_origin;

constexpr std::string_view forming_error = "-CLUSTERDOWN The nodes in --initial-cluster";

testkit::server_cluster_options listed(std::size_t replicas, std::uint64_t seed = 1,
                                       cluster_origin origin = cluster_origin::founding) {
  testkit::server_cluster_options options{.replicas = replicas, .seed = seed};
  options.server.origin = origin;
  options.server.listed_nodes = 3;
  return options;
}

/// For tests that found many clusters.
testkit::server_cluster_options without_delay(testkit::server_cluster_options options) {
  options.server.founding_delay = {};
  return options;
}

void restart(server_fixture& cluster, replica_id node) {
  cluster.crash(node);
  cluster.start(node);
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
    server_fixture cluster(without_delay(listed(3, operation)));
    cluster.crash_in_write(node_a, operation);
    REQUIRE(
        cluster.run_until([&] { return cluster.running(node_a) || !cluster.internals().is_alive(node_a); },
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
    server_fixture cluster(without_delay(listed(3)));
    for (std::size_t step = 0; step < steps; ++step)
      cluster.internals().loop().step();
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
  const auto last = cluster.internals().node_of({4});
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

TEST_CASE("initial cluster: empty nodes found a cluster only after the founding delay") {
  server_fixture cluster(listed(3));
  cluster.run_for(cluster.settings().founding_delay - 1ms);
  CHECK(cluster.running_nodes().empty());
  require_service(cluster);
}

TEST_CASE("initial cluster: unlisted members keep the listed nodes from founding a second cluster") {
  server_fixture cluster(listed(5));
  require_service(cluster);
  for (const auto node : {node_a, node_b, node_c})
    cluster.unmount(node);
  cluster.start_all();
  cluster.run_for(10s);
  CHECK(cluster.running_nodes().size() == 2);
  for (const auto node : {node_a, node_b, node_c})
    cluster.remount(node);
  cluster.start_all();
  cluster.run_for(10s); // a logged request to join may still replace one of them
  require_service(cluster);
}

TEST_CASE("initial cluster: a member that a late join request has replaced rejoins by itself") {
  server_fixture cluster(listed(3));
  require_service(cluster);
  const auto followers = cluster.followers();
  const auto victim = followers.front();
  const auto old_id = cluster.member_of(victim);
  cluster.crash(followers.back()); // so the request is logged, but not committed
  cluster.unmount(victim);
  cluster.start(victim);
  cluster.run_for(600ms);
  cluster.remount(victim);
  cluster.start(victim);
  cluster.run_for(5s);
  cluster.start(followers.back());
  CHECK(
      cluster.run_until([&] { return cluster.member_of(victim) != old_id && cluster.has_full_membership(); },
                        cluster.now() + 30s));
  CHECK(cluster.call(victim, "GET key") == "$5\r\nvalue\r\n");
}

TEST_CASE("growing: a lone node refuses writes and members until all listed nodes were seen empty") {
  server_fixture cluster(listed(3, 1, cluster_origin::growth));
  cluster.crash(node_c);
  CHECK(cluster.call(node_a, "INCR n") == ":1\r\n");
  cluster.run_for(5s);
  CHECK_FALSE(cluster.running(node_b)); // a lone node accepts no peers
  cluster.grow();
  for (int start = 0; start < 2; ++start) {
    cluster.run_for(5s);
    CHECK(cluster.call(node_a, "INCR n").starts_with(forming_error));
    CHECK(cluster.call(node_a, "GET n") == "$1\r\n1\r\n");
    CHECK_FALSE(cluster.running(node_b));
    restart(cluster, node_a);
    CHECK(cluster.call(node_a, "INCR n").starts_with(forming_error));
  }
  cluster.start(node_c);
  require_service(cluster);
  CHECK(cluster.call(node_c, "INCR n") == ":2\r\n");
}

TEST_CASE("growing: a cluster that has shrunk to one node stays available after a restart") {
  server_fixture cluster(listed(3, 1, cluster_origin::growth));
  cluster.grow();
  require_service(cluster);
  cluster.run_for(2s);
  for (const auto node : {node_b, node_c}) {
    REQUIRE(cluster.execute({"TROUPE", "REMOVE", cluster.name_of(node)}, node_a) == "+OK\r\n");
    REQUIRE(cluster.run_until([&] { return cluster.was_removed(node); }, cluster.now() + 10s));
  }
  restart(cluster, node_a);
  CHECK(cluster.call(node_a, "INCR n") == ":1\r\n");
}

TEST_CASE("restoring: no write is accepted until a second node votes, also after a restart") {
  server_fixture cluster(listed(3, 1, cluster_origin::restore));
  cluster.crash(node_c);
  cluster.run_for(5s);
  REQUIRE(cluster.running(node_b));
  restart(cluster, node_a);
  for (const auto node : {node_a, node_b})
    CHECK(cluster.call(node, "INCR n").starts_with(forming_error));
  cluster.start(node_c);
  require_service(cluster);
  CHECK(cluster.call(node_b, "INCR n") == ":1\r\n");
}

} // namespace troupe::test::initial_cluster_test
