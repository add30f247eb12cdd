// Servers with slow disks and networks, restarts and upgrades. All times are virtual.

#include "server/router/raft_options.hpp"
#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::timeouts_test {

using namespace std::chrono_literals;

namespace {

class timeout_fixture : public server_fixture {
 public:
  explicit timeout_fixture(const testkit::server_cluster_options& options = {}) : server_fixture(options) {
    run_for(3s);
  }

  void set_all_sync_latencies(duration latency) {
    for (const auto id : running_nodes())
      set_storage_latency(id, latency);
  }

  /// Checks that every node serves reads during a stream of writes and after an idle period, with no
  /// election.
  void check_stable_service() {
    const auto elections = internals().election_count();
    for (const auto id : running_nodes()) {
      REQUIRE(call(id, "SET k v") == "+OK\r\n");
      const auto writer = submit(id, "INCR n");
      run_for(100ms);
      const auto reader = submit(id, "GET k");
      for (int i = 0; i < 20; ++i, run_for(500ms))
        send(writer, "INCR n\r\n");
      CHECK(read(reader) == "$1\r\nv\r\n");
      run_for(25s);
      CHECK(read(writer).find('-') == std::string::npos);
    }
    CHECK(internals().election_count() == elections);
  }
  void check_fast_failover() {
    crash(elect());
    CHECK(call(running_nodes().front(), "SET k v", 2s) == "+OK\r\n");
  }
};

} // namespace

TEST_SUITE_BEGIN("timeouts");

TEST_CASE("leadership is stable on slow disks, and failover is fast once they recover") {
  for (const auto latency : {700ms, 2000ms})
    for (const auto size : {3U, 5U}) {
      CAPTURE(latency.count());
      CAPTURE(size);
      timeout_fixture cluster({.replicas = size});
      cluster.set_all_sync_latencies(latency);
      cluster.crash(cluster.elect());
      CHECK(cluster.call(cluster.running_nodes().front(), "SET k v") == "+OK\r\n");
      cluster.start_all();
      cluster.check_stable_service();
      cluster.set_all_sync_latencies(1ms);
      cluster.run_for(latency);
      cluster.check_fast_failover();
    }
}

TEST_CASE("a node with a fast disk backs off until its slow peers can vote") {
  timeout_fixture cluster;
  for (const auto id : cluster.followers())
    cluster.set_storage_latency(id, 2s);
  cluster.submit(cluster.elect(), "SET k v");
  cluster.run_for(30s);
  cluster.check_stable_service();
}

TEST_CASE("one slow follower keeps serving its clients") {
  timeout_fixture cluster;
  cluster.set_storage_latency(cluster.followers().front(), 2s);
  cluster.check_stable_service();
}

TEST_CASE("the cluster stays available when round trips exceed the election timeout") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    timeout_fixture cluster({.seed = seed});
    cluster.network().set_quality({.delay = 0s, .jitter = 1s});
    cluster.crash(cluster.elect());
    cluster.run_for(60s);
    const auto elections = cluster.internals().election_count();
    for (int count = 1; count <= 10; ++count, cluster.run_for(5s)) {
      const auto nodes = cluster.running_nodes();
      const auto value = std::to_string(count);
      CHECK(cluster.call(nodes.at(count % 2 == 0 ? 0 : 1), "INCR n") == ':' + value + "\r\n");
      CHECK(cluster.call(nodes.at(count % 2 == 0 ? 1 : 0), "GET n").ends_with('\n' + value + "\r\n"));
    }
    CHECK(cluster.internals().election_count() <= elections + 2); // a run of long delays can cause one
  }
}

TEST_CASE("leadership is transferred under load on slow disks") {
  timeout_fixture cluster({.replicas = 3, .storage_latency = 2s});
  cluster.run_for(20s);
  const auto target = cluster.followers().front();
  cluster.submit(target, "TROUPE TRANSFER-LEADER " + cluster.name_of(target));
  const auto client = cluster.connect(target);
  for (int i = 0; i < 40; ++i, cluster.run_for(500ms))
    cluster.send(client, "INCR n\r\n");
  CHECK(cluster.elect() == target);
}

TEST_CASE("check-quorum returns to its configured timeout in an idle cluster") {
  timeout_fixture cluster({.replicas = 3, .storage_latency = 2s});
  cluster.run_for(20s);
  cluster.set_all_sync_latencies(1ms);
  cluster.run_for(35s);
  const auto followers = cluster.followers();
  for (const auto id : followers)
    cluster.network().cut_one_way(id, cluster.elect());
  CHECK(cluster.call(followers.front(), "SET k v", 4s) == "+OK\r\n");
}

TEST_CASE("election backoff does not persist after a long partition") {
  timeout_fixture cluster;
  cluster.submit(cluster.elect(), "SET k v");
  for (const auto from : cluster.running_nodes())
    for (const auto to : cluster.running_nodes())
      cluster.network().cut_one_way(from, to);
  cluster.run_for(5min);
  cluster.heal();
  CHECK(cluster.call(node_a, "SET k v", 2s) == "+OK\r\n");
  cluster.check_fast_failover();
}

TEST_CASE("a ReadIndex response for an earlier incarnation does not release a read") {
  timeout_fixture cluster;
  const auto leader = cluster.elect();
  const auto restarted = cluster.followers().front();
  // A pending sync holds back the acknowledgement that confirms the first read.
  cluster.set_storage_latency(cluster.followers().back(), 800ms);
  cluster.submit(leader, "SET k v");
  cluster.run_for(10ms);
  cluster.network().cut_one_way(leader, restarted);
  cluster.submit(restarted, "GET k");
  cluster.run_for(10ms);
  cluster.crash(restarted);
  cluster.heal();
  cluster.network().cut_one_way(restarted, leader); // the leader never learns of the second read
  cluster.start(restarted);
  cluster.run_for(300ms);
  CHECK(cluster.call(restarted, "GET k", 2s) == "");
}

TEST_CASE("a stream of new writes does not postpone the retransmission of a lost one") {
  timeout_fixture cluster;
  const auto leader = cluster.elect();
  const auto follower = cluster.follower();
  cluster.network().cut(follower, leader);
  const auto first = cluster.submit(follower, "SET k lost");
  cluster.network().heal_one_way(follower, leader);
  const auto later = cluster.submit(follower, "INCR n"); // its rejection is lost too
  cluster.run_for(10ms);
  cluster.heal();
  for (int i = 0; i < 10; ++i, cluster.run_for(200ms))
    cluster.send(later, "INCR n\r\n");
  CHECK(cluster.read(first) == "+OK\r\n");
}

TEST_CASE("checksums of different program versions are not compared") {
  timeout_fixture cluster;
  const auto upgraded = cluster.followers().front();
  const auto run_checksum = [&] {
    CHECK(cluster.call(upgraded, "TROUPE CHECKSUM") == "+OK\r\n");
    cluster.run_for(100ms);
  };
  run_checksum();
  CHECK(cluster.last_checksum(upgraded).version == cluster::checksum_version(store::latest_cluster_version));
  cluster.crash(upgraded);
  cluster.set_version(upgraded, testkit::next_cluster_version);
  cluster.start(upgraded);
  CHECK(cluster.last_checksum(upgraded).index == log_index{}); // the old version wrote its snapshot
  run_checksum();
  CHECK(cluster.last_checksum(upgraded).index == cluster.last_checksum(cluster.elect()).index);
  CHECK_FALSE(cluster.last_checksum(upgraded).is_comparable(cluster.last_checksum(cluster.elect())));
}

TEST_CASE("a long heartbeat interval does not make reads wait longer for a dead follower") {
  const auto options = router::server_raft_options({.election = 60s, .heartbeat = 20s});
  CHECK(options.retry_min.count() == router::server_raft_options().retry_min.count());
}

TEST_CASE("latency that comes and goes is logged in a few lines") {
  timeout_fixture cluster({.replicas = 1});
  const auto node = cluster.elect();
  const auto lines = std::make_shared<std::vector<std::string>>();
  cluster.internals().on_log([lines](replica_id, actors::log_level, const std::string& text) {
    if (text.find("latency") != std::string::npos)
      lines->push_back(text);
  });
  for (int spike = 0; spike < 5; ++spike)
    for (const auto latency : {400ms, 1ms}) {
      cluster.set_all_sync_latencies(latency);
      REQUIRE(cluster.call(node, "SET k v") == "+OK\r\n");
      cluster.run_for(25s);
    }
  REQUIRE(lines->size() == 3);
  CHECK(lines->back().starts_with("high latency"));
  cluster.run_for(10min);
  REQUIRE(lines->size() == 4);
  CHECK(lines->back().starts_with("latency is back to normal"));
}

} // namespace troupe::test::timeouts_test
