// Reads while disks are slow or hang (docs/design/reads.md). All times are virtual.

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::slow_disk_reads_test {

using namespace std::chrono_literals;

namespace {

/// Messages between nodes take 1 ms.
class slow_disk_fixture : public server_fixture {
 public:
  explicit slow_disk_fixture(std::size_t size = 3, const std::string& mode = "quorum")
      : server_fixture({.replicas = size, .network = {.delay = 1ms, .jitter = {}}}) {
    run_for(3s);
    REQUIRE(put("k", "v"));
    REQUIRE(call(elect(), "CONFIG SET read-consistency " + mode) == "+OK\r\n");
    run_for(2s);
  }

  /// Leaves the followers in the middle of a sync.
  client_id begin_slow_write(duration sync_time = 400ms) {
    for (const auto id : followers())
      set_storage_latency(id, sync_time);
    const auto writer = submit(elect(), "INCR n");
    run_for(10ms);
    return writer;
  }
  std::int64_t read_ms(replica_id node) {
    const auto started_at = now();
    CHECK(call(node, "GET k") == "$1\r\nv\r\n");
    return (now() - started_at) / 1ms;
  }
  std::int64_t leader_read_ms_during_sync() {
    begin_slow_write();
    const auto latency = read_ms(elect());
    for (const auto id : running_nodes())
      set_storage_latency(id, 1ms);
    run_for(2s);
    return latency;
  }
  void restart_as(std::uint32_t version, replica_id node) {
    shut_down(node);
    set_version(node, version);
    start(node);
    run_for(3s);
  }
};

} // namespace

TEST_SUITE_BEGIN("reads on slow disks");

TEST_CASE("a read on any node waits for no disk") {
  for (const std::string mode : {"quorum", "lease"})
    for (const auto size : {3U, 5U})
      for (const auto leader_sync_time : {1ms, 400ms}) {
        CAPTURE(mode);
        CAPTURE(size);
        slow_disk_fixture cluster(size, mode);
        cluster.set_storage_latency(cluster.elect(), leader_sync_time);
        std::int64_t slowest = 0;
        for (int i = 0; i < 100; ++i) {
          cluster.begin_slow_write();
          for (const auto id : cluster.ids())
            slowest = std::max(slowest, cluster.read_ms(id));
        }
        // A round trip to the leader, the rest of a round that is in progress, and the read's own round.
        CHECK(slowest <= 6);
      }
}

TEST_CASE_FIXTURE(slow_disk_fixture, "a read waits for the write before it in its pipeline") {
  begin_slow_write();
  const auto client = submit(elect(), "SET k new\r\nGET k");
  run_for(350ms);
  CHECK(read(client).empty());
  run_for(1s);
  CHECK(read(client) == "+OK\r\n$3\r\nnew\r\n");
}

TEST_CASE("a read waits for no disk if the round trip is too long for a lease") {
  slow_disk_fixture cluster(3, "lease");
  cluster.network().set_quality({.delay = 40ms, .jitter = {}});
  cluster.begin_slow_write();
  cluster.submit(cluster.elect(), "GET k"); // asks for a lease, which the next read is too early to do again
  cluster.run_for(5ms);
  CHECK(cluster.read_ms(cluster.elect()) <= 2 * 80);
}

TEST_CASE_FIXTURE(slow_disk_fixture, "only one read waits for a follower that has fallen silent") {
  for (const auto silent : followers()) {
    isolate({silent});
    begin_slow_write();
    CHECK(read_ms(elect()) <= 252); // a heartbeat interval, and a round trip
    CHECK(read_ms(elect()) == 2);
    heal();
    run_for(3s);
  }
}

TEST_CASE("a leader steps down if its followers' disks hang, although they confirm its reads") {
  for (const std::string mode : {"quorum", "lease"}) {
    slow_disk_fixture cluster(3, mode);
    const auto leader = cluster.elect();
    cluster.begin_slow_write(60s);
    for (int i = 0; i < 100; ++i, cluster.run_for(8ms))
      CHECK(cluster.read_ms(leader) <= 2);
    for (int i = 0; i < 60; ++i, cluster.run_for(10ms))
      cluster.submit(leader, "GET k");
    CHECK(cluster.core(leader).role() != raft::role_kind::leader);
  }
}

TEST_CASE("a node can go back until the last one is upgraded, and reads wait for no disk meanwhile") {
  constexpr auto current = store::latest_cluster_version, next = testkit::next_cluster_version;
  slow_disk_fixture cluster;
  const auto has_version = [&](std::uint32_t version) {
    return cluster.call(node_c, "INFO raft").find(fmt::format("raft_cluster_version:{}\r", version)) !=
           std::string::npos;
  };
  cluster.restart_as(next, node_a);
  cluster.restart_as(next, node_b);
  cluster.restart_as(current, node_b);
  cluster.restart_as(next, node_c);
  CHECK(cluster.leader_read_ms_during_sync() == 2);
  CHECK(has_version(current));
  cluster.restart_as(next, node_b);
  CHECK(cluster.leader_read_ms_during_sync() == 2);
  CHECK(has_version(next));
}

TEST_CASE("an older node that was removed still confirms reads while it is a voter") {
  slow_disk_fixture cluster;
  cluster.restart_as(testkit::next_cluster_version, node_a);
  cluster.restart_as(testkit::next_cluster_version, node_b);
  cluster.transfer_leadership(cluster.elect(), node_a);
  cluster.run_for(2s);
  // The leader cannot do without the vote of the older node, which does not know that.
  cluster.network().cut({node_b}, {node_a});
  cluster.run_for(5s);
  REQUIRE(cluster.call(node_c, "TROUPE REMOVE " + cluster.name_of(node_c)) == "+OK\r\n");
  cluster.crash(node_b);
  cluster.run_for(3s);
  REQUIRE(cluster.state(node_a).cluster().version() == testkit::next_cluster_version);
  REQUIRE(cluster.core(node_a).active_configuration().is_voter(node_c));
  CHECK(cluster.read_ms(node_a) == 2);
}

TEST_SUITE_END();

} // namespace troupe::test::slow_disk_reads_test
