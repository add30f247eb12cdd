// The testkit's fixture, chaos runs and traces, with servers as the nodes.

#include "server/sim/server_chaos.hpp"
#include "server/sim/server_cluster.hpp"
#include "test/support/chaos.hpp"
#include "test/support/recorded_trace.hpp"
#include "testkit/cluster/doctest_fixture.hpp"

namespace troupe::test::testkit_test {

using namespace std::chrono_literals;

using three_server_fixture = testkit::cluster_fixture<3, 1, testkit::server_cluster>;

TEST_CASE_FIXTURE(three_server_fixture, "fixture: a crashed server is replaced") {
  elect();
  CHECK(put("k", "v"));
  CHECK(crash_leader() != no_replica);
  CHECK(get("k") == "v");
  CHECK(execute({"STRLEN", "k"}) == ":1\r\n");
}

TEST_CASE("chaos: the schedules of servers are valid, and have every kind of fault") {
  test::check_generated_schedules(
      [](std::uint64_t seed) { return testkit::chaos::generate_server_schedule(seed); });
}

TEST_CASE("chaos: invariants hold for servers, and runs are deterministic") {
  std::uint64_t member_changes = 0;
  std::size_t completed = 0;
  for (std::uint64_t seed = 1; seed <= test::chaos_seeds() / 2; ++seed) {
    INFO("troupe-server-tools chaos --runs 1 --seed ", seed);
    const auto plan = testkit::chaos::generate_server_schedule(seed);
    const auto run = testkit::chaos::run_schedule(plan);
    CHECK(run.violations == std::vector<std::string>());
    if (seed % 4 == 0)
      CHECK(testkit::chaos::run_schedule(plan, [](instant, const std::string&) {}).hash == run.hash);
    member_changes += run.member_changes;
    completed += run.completed;
  }
  CHECK(member_changes > 0);
  CHECK(completed > 25 * test::chaos_seeds());
}

// server/docs/architecture.md draws this path.
TEST_CASE("trace: every hop of a SET through a follower is an actor message") {
  test::memory_sink sink;
  trace::recorder recorder(sink);
  replica_id leader;
  {
    testkit::server_cluster cluster({.recorder = &recorder});
    REQUIRE(cluster.put("warm", "up"));
    leader = cluster.leader().value();
    const auto follower = cluster.ids()[(leader.value + 1U) % 3];
    cluster.crash(cluster.ids()[(leader.value + 2U) % 3]);
    cluster.set_storage_latency(follower, 5ms); // so that its acknowledgement commits the entry
    REQUIRE(cluster.execute({"SET", "warm", "up"}, follower) == "+OK\r\n");
    REQUIRE(cluster.execute({"SET", "colour", "blue"}, follower) == "+OK\r\n");
    recorder.end(cluster.now());
  }
  const auto merged = test::load_trace(sink);
  const auto reply = std::find_if(merged.records().rbegin(), merged.records().rend(),
                                  [](const auto& record) { return !trace::replies_in(record).empty(); });
  REQUIRE(reply != merged.records().rend());
  std::string path;
  for (const auto* const hop : merged.path_to(*reply)) {
    if (hop->type == "socket_events")
      path.clear(); // the client's earlier reply caused its request
    if (hop->kind == trace::event_kind::message)
      path += (hop->replica == to_string(leader) ? "leader " : "follower ") + hop->to.str() + ": " +
              hop->type.str() + '\n';
  }
  CHECK(path == R"(follower network: socket_events
follower router: request_batch
follower peer_network: to_peers
leader peer_network: link_events
leader router: from_peer
leader raft: propose
leader peer_network: outbound
follower peer_network: link_events
follower raft: received
follower log_store: write
follower log_store: sync_done
follower raft: write_done
follower peer_network: outbound
leader peer_network: link_events
leader raft: received
leader peer_network: outbound
follower peer_network: link_events
follower raft: received
follower router: committed
follower network: response_batch
)");
}

} // namespace troupe::test::testkit_test
