// Servers whose leader crashes, stalls or loses a connection (docs/design/raft.md). All times are virtual.

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::sim_failover_test {

using namespace std::chrono_literals;

namespace {

class failover_fixture : public server_fixture {
 public:
  explicit failover_fixture(const testkit::server_cluster_options& options = {}) : server_fixture(options) {
    run_for(3s);
    REQUIRE(put("k", "v"));
    run_for(10ms);
    first_leader = elect();
    others = followers();
    first_term = core(first_leader).term();
  }
  /// Whether every follower serves a write and a read within `timeout`.
  bool serves_within(duration timeout) {
    std::vector<std::pair<client_id, client_id>> clients;
    for (const auto id : others)
      clients.emplace_back(submit(id, "SET other v"), submit(id, "GET k"));
    run_for(timeout);
    return std::ranges::all_of(clients, [this](const auto& pair) {
      return read(pair.first) == "+OK\r\n" && read(pair.second) == "$1\r\nv\r\n";
    });
  }
  bool has_first_leader() const {
    return leader() == first_leader && core(first_leader).term() == first_term;
  }

  replica_id first_leader;
  std::vector<replica_id> others;
  term_number first_term;
};

} // namespace

TEST_SUITE_BEGIN("failover");

TEST_CASE("clients are served within 20 ms of the leader's crash") {
  for (const auto size : {3U, 5U})
    for (const auto seed : {1U, 2U, 3U}) {
      failover_fixture cluster({.replicas = size, .seed = seed});
      const auto writer = cluster.submit(cluster.others.back(), "INCR n");
      const auto reader = cluster.submit(cluster.others.back(), "GET k");
      cluster.crash(cluster.first_leader);
      CHECK(cluster.serves_within(20ms));
      CHECK(cluster.read(writer) == ":1\r\n");
      CHECK(cluster.read(reader) == "$1\r\nv\r\n");
    }
}

TEST_CASE_FIXTURE(failover_fixture,
                  "a leader that closes no connection is replaced after the election timeout") {
  SUBCASE("pause") { pause(first_leader); }
  SUBCASE("power loss") { power_off(first_leader); }
  SUBCASE("partition") { isolate({first_leader}); }
  CHECK_FALSE(serves_within(800ms));
  CHECK(serves_within(2s));
  resume(first_leader);
}

TEST_CASE("failover is fast if one follower has a shorter log and sees the close later") {
  for (const auto lagging : {0U, 1U}) {
    failover_fixture cluster;
    cluster.network().set_quality(cluster.first_leader, cluster.others[lagging],
                                  testkit::link_quality{.delay = 12ms});
    REQUIRE(cluster.put("ahead", "v"));
    cluster.reset_peer_connection(cluster.first_leader, cluster.others[lagging]); // loses the entry
    cluster.crash(cluster.first_leader);
    CHECK(cluster.serves_within(40ms));
    CHECK(cluster.leader() == cluster.others[1 - lagging]);
  }
}

TEST_CASE("one broken or flapping link does not depose the leader") {
  for (const auto victim : {0U, 1U}) {
    failover_fixture cluster;
    const auto id = cluster.others[victim];
    std::size_t pre_votes = 0;
    cluster.internals().on_message([&](replica_id, replica_id, const peer_message& message) {
      pre_votes += std::holds_alternative<pre_vote_request>(message) ? 1 : 0;
    });
    for (int i = 0; i < 40; ++i, cluster.run_for(300ms))
      cluster.reset_peer_connection(cluster.first_leader, id);
    CHECK(pre_votes == 2); // one round
    cluster.run_for(10s);
    cluster.reset_peer_connection(cluster.first_leader, id);
    cluster.network().cut(cluster.first_leader, id);
    cluster.run_for(5s);
    CHECK(pre_votes > 2);
    CHECK(cluster.has_first_leader());
    cluster.internals().on_message(nullptr);
  }
}

TEST_CASE_FIXTURE(failover_fixture, "a stalled leader is replaced, but not within the script timeout") {
  SUBCASE("state machine") { internals().at(first_leader).stall(testkit::node_thread::router); }
  SUBCASE("disk") {
    set_storage_latency(first_leader, 30s);
    CHECK(serves_within(20ms));
  }
  run_for(6s);
  CHECK(has_first_leader());
  run_for(4s);
  CHECK(warnings.find("has stalled") != std::string::npos);
  CHECK(elect() != first_leader);
  CHECK(serves_within(20ms));
  resume(first_leader);
}

TEST_CASE_FIXTURE(failover_fixture, "a longer script timeout raises the stall threshold at once") {
  REQUIRE(call(first_leader, "TROUPE LIMITS max-script-time-ms 12000") == "+OK\r\n");
  internals().at(first_leader).stall(testkit::node_thread::router);
  run_for(13s);
  CHECK(has_first_leader());
  run_for(3s);
  CHECK_FALSE(has_first_leader());
  resume(first_leader);
}

TEST_CASE_FIXTURE(failover_fixture, "leadership settles when all state machines are slow") {
  const auto elections_during_stalls = [this](int stalls) {
    const auto before = internals().election_count();
    for (int i = 0; i < stalls; ++i) {
      for (const auto id : ids())
        internals().at(id).stall(testkit::node_thread::router);
      run_for(13s);
      for (const auto id : ids())
        resume(id);
      run_for(2s);
    }
    return internals().election_count() - before;
  };
  CHECK(elections_during_stalls(4) > 0);
  CHECK(elections_during_stalls(3) == 0);
  CHECK(serves_within(20ms));
}

TEST_SUITE_END();

} // namespace troupe::test::sim_failover_test
