// Servers with slow disks and networks, restarts and upgrades. All times are virtual.

#include "actors/server.hpp"
#include "testkit/cluster/server/virtual_servers.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using namespace std::chrono_literals;

namespace {

class timeout_fixture : public testkit::virtual_servers {
 public:
  explicit timeout_fixture(setup options = {.servers = 3}) : testkit::virtual_servers(options) {
    start();
    run_for(3s);
  }
  ~timeout_fixture() { CHECK(verify() == std::vector<std::string>{}); }

  client_number submit(replica_id node, const std::string& command) {
    const auto client = connect(node);
    send(client, command + "\r\n");
    return client;
  }
  /// Empty if no reply arrives in time.
  std::string await_reply(client_number client, duration timeout = 30s) {
    std::string reply;
    for (const auto deadline = now() + timeout; reply.empty() && now() < deadline; run_for(20ms))
      reply = read(client);
    return reply;
  }
  std::string execute(replica_id node, const std::string& command, duration timeout = 30s) {
    return await_reply(submit(node, command), timeout);
  }
  replica_id leader() const { return majority_leader().value(); }
  std::vector<replica_id> followers() const {
    auto ids = running();
    std::erase(ids, leader());
    return ids;
  }
  void set_all_sync_latencies(duration latency) {
    for (const auto id : running())
      set_sync_latency(id, latency);
  }

  /// Checks that every node serves reads during a stream of writes and after an idle period, with no
  /// election.
  void check_stable_service() {
    const auto elections = election_count();
    for (const auto id : running()) {
      REQUIRE(execute(id, "SET k v") == "+OK\r\n");
      const auto writer = submit(id, "INCR n");
      run_for(100ms);
      const auto reader = submit(id, "GET k");
      for (int i = 0; i < 20; ++i, run_for(500ms))
        send(writer, "INCR n\r\n");
      CHECK(read(reader) == "$1\r\nv\r\n");
      run_for(25s);
      CHECK(read(writer).find('-') == std::string::npos);
    }
    CHECK(election_count() == elections);
  }
  void check_fast_failover() {
    kill(leader());
    CHECK(execute(running().front(), "SET k v", 2s) == "+OK\r\n");
  }
};

} // namespace

TEST_SUITE_BEGIN("timeouts");

TEST_CASE("leadership is stable on slow disks, and failover is fast once they recover") {
  for (const auto latency : {700ms, 2000ms})
    for (const auto size : {std::uint16_t{3}, std::uint16_t{5}}) {
      CAPTURE(latency.count());
      CAPTURE(size);
      timeout_fixture cluster({.servers = size});
      cluster.set_all_sync_latencies(latency);
      cluster.kill(cluster.leader());
      CHECK(cluster.execute(cluster.running().front(), "SET k v") == "+OK\r\n");
      cluster.start();
      cluster.check_stable_service();
      cluster.set_all_sync_latencies(1ms);
      cluster.run_for(latency);
      cluster.check_fast_failover();
    }
}

TEST_CASE("a node with a fast disk backs off until its slow peers can vote") {
  timeout_fixture cluster;
  for (const auto id : cluster.followers())
    cluster.set_sync_latency(id, 2s);
  cluster.submit(cluster.leader(), "SET k v");
  cluster.run_for(30s);
  cluster.check_stable_service();
}

TEST_CASE("one slow follower keeps serving its clients") {
  timeout_fixture cluster;
  cluster.set_sync_latency(cluster.followers().front(), 2s);
  cluster.check_stable_service();
}

TEST_CASE("the cluster stays available when round trips exceed the election timeout") {
  timeout_fixture cluster;
  cluster.set_network_latency(1s);
  cluster.kill(cluster.leader());
  cluster.run_for(60s);
  cluster.check_stable_service();
}

TEST_CASE("leadership is transferred under load on slow disks") {
  timeout_fixture cluster({.servers = 3, .sync_latency = 2s});
  cluster.run_for(20s);
  const auto target = cluster.followers().front();
  const auto client = cluster.submit(target, "TROUPE TRANSFER-LEADER " + cluster.name_of(target));
  for (int i = 0; i < 40; ++i, cluster.run_for(500ms))
    cluster.send(client, "INCR n\r\n");
  CHECK(cluster.leader() == target);
}

TEST_CASE("check-quorum returns to its configured timeout in an idle cluster") {
  timeout_fixture cluster({.servers = 3, .sync_latency = 2s});
  cluster.run_for(20s);
  cluster.set_all_sync_latencies(1ms);
  cluster.run_for(35s);
  const auto followers = cluster.followers();
  for (const auto id : followers)
    cluster.cut(id, cluster.leader());
  CHECK(cluster.execute(followers.front(), "SET k v", 4s) == "+OK\r\n");
}

TEST_CASE("election backoff does not persist after a long partition") {
  timeout_fixture cluster;
  cluster.submit(cluster.leader(), "SET k v");
  for (const auto from : cluster.running())
    for (const auto to : cluster.running())
      cluster.cut(from, to);
  cluster.run_for(5min);
  cluster.heal();
  CHECK(cluster.execute(testkit::virtual_servers::first_node, "SET k v", 2s) == "+OK\r\n");
  cluster.check_fast_failover();
}

TEST_CASE("a ReadIndex response for an earlier incarnation does not release a read") {
  timeout_fixture cluster;
  const auto leader = cluster.leader();
  const auto restarted = cluster.followers().front();
  // A pending sync holds back the acknowledgement that confirms the first read.
  cluster.set_sync_latency(cluster.followers().back(), 800ms);
  cluster.submit(leader, "SET k v");
  cluster.run_for(10ms);
  cluster.cut(leader, restarted);
  cluster.submit(restarted, "GET k");
  cluster.run_for(10ms);
  cluster.kill(restarted);
  cluster.heal();
  cluster.cut(restarted, leader); // the leader never learns of the second read
  cluster.start(restarted);
  cluster.run_for(300ms);
  CHECK(cluster.execute(restarted, "GET k", 2s) == "");
}

TEST_CASE("checksums of different program versions are not compared") {
  timeout_fixture cluster;
  const auto upgraded = cluster.followers().front();
  const auto run_checksum = [&] {
    CHECK(cluster.execute(upgraded, "TROUPE CHECKSUM") == "+OK\r\n");
    cluster.run_for(100ms);
  };
  run_checksum();
  CHECK(cluster.last_checksum(upgraded).version == store::latest_command_version);
  cluster.kill(upgraded);
  cluster.set_version(upgraded, store::latest_command_version + 1);
  cluster.start(upgraded);
  CHECK(cluster.last_checksum(upgraded).index == log_index{}); // the old version wrote its snapshot
  run_checksum();
  CHECK(cluster.last_checksum(upgraded).index == cluster.last_checksum(cluster.leader()).index);
  CHECK_FALSE(cluster.last_checksum(upgraded).is_comparable(cluster.last_checksum(cluster.leader())));
}

TEST_CASE("a long heartbeat interval does not make reads wait longer for a dead follower") {
  const auto options = actors::server_raft_options({.election = 60s, .heartbeat = 20s});
  CHECK(options.retry_min.count() == actors::server_raft_options().retry_min.count());
}
