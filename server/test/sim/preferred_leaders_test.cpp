// `preferred-leaders` in whole servers. All times are virtual.

#include "server/sim/server_chaos.hpp"
#include "server/sim/shards/sharded_chaos.hpp"
#include "server/test/sim/server_fixture.hpp"

namespace troupe::test::preferred_leaders_test {

using namespace std::chrono_literals;

namespace {

/// Node A leads at first. Node C is `server-2`.
struct preference_fixture : server_fixture {
  explicit preference_fixture(const testkit::server_cluster_options& options = {}) : server_fixture(options) {
    elect();
    run_for(1s);
    expect_ok("TROUPE TRANSFER-LEADER server-0");
  }

  void expect_ok(const std::string& request) { REQUIRE(call(node_a, request) == "+OK\r\n"); }
  void prefer(const std::string& names) { expect_ok("CONFIG SET preferred-leaders \"" + names + '"'); }
  bool leads_within(replica_id node, duration time) {
    return run_until([&] { return internals().established_leader() == node; }, now() + time);
  }
  void restart(replica_id node, duration downtime = 2s) {
    crash(node);
    run_for(downtime);
    start(node);
  }

  /// What INFO says about the preference.
  std::string reason(replica_id node = node_a) {
    constexpr std::string_view field = "raft_leader_not_preferred_reason:";
    const auto info = call(node, "INFO raft");
    REQUIRE(info.find(field) != std::string::npos);
    const auto begin = info.find(field) + field.size();
    return info.substr(begin, info.find('\r', begin) - begin);
  }
  /// Counts the transfers in the log that no operator has asked for, including those that have failed.
  int transfers() const {
    int count = 0;
    for (const auto& entry : internals().committed())
      if (const auto payload = cluster::decode_payload(*entry))
        if (const auto* const transfer = std::get_if<cluster::request_transfer>(&payload->operation))
          count += std::holds_alternative<cluster::node_origin>(transfer->origin) ? 1 : 0;
    return count;
  }
};

} // namespace

TEST_CASE_FIXTURE(preference_fixture,
                  "preferred leader: it leads within a minute of a restart, and no write fails") {
  prefer("server-2");
  const auto client = connect(node_b);
  int count = 0;
  for (int round = 0; round < 3; ++round) {
    if (round > 0)
      restart(node_c);
    for (const auto deadline = now() + 1min; internals().established_leader() != node_c;) {
      REQUIRE(now() < deadline);
      send(client, "INCR n\r\n");
      REQUIRE(await_reply(client) == fmt::format(":{}\r\n", ++count));
      if (transfers() == round) // the next write meets the transfer
        run_until(
            [&, known = internals().committed().size()] { return internals().committed().size() > known; },
            now() + 2s);
    }
  }
  CHECK(transfers() == 3);
  CHECK(reason() == "");
}

TEST_CASE_FIXTURE(
    preference_fixture,
    "preferred leader: one that crashes whenever it leads gets three transfers in five minutes") {
  prefer("server-2");
  REQUIRE(leads_within(node_c, 1min));
  const auto end = now() + 5min;
  do {
    crash(node_c);
    REQUIRE(call(elect(), "TROUPE CHECKSUM") == "+OK\r\n"); // takes snapshots
    run_for(1s);
    restart(node_a); // no process remembers the transfer
    restart(node_b);
    elect();
    start(node_c);
  } while (leads_within(node_c, std::max<duration>(end - now(), 0s)));
  CHECK(transfers() == 3);
  CHECK(reason().ends_with("because the last transfer to it failed or was undone"));
  CHECK(leads_within(node_c, 70s));
}

TEST_CASE_FIXTURE(preference_fixture,
                  "preferred leader: one that restarts every few seconds gets no transfer") {
  prefer("server-2");
  for (int round = 0; round < 5; ++round, run_for(7s))
    restart(node_c, 0s);
  CHECK(transfers() == 0);
  CHECK(reason() == "server-2 must first stay healthy for 10 s");
}

TEST_CASE_FIXTURE(preference_fixture,
                  "preferred leader: after a failed transfer, the next name gets its turn") {
  run_for(15s);
  prefer("typo server-2 server-1");
  internals().at(node_c).stall(testkit::node_thread::raft);
  REQUIRE(run_until([this] { return transfers() == 1; }, now() + 2s));
  restart(node_c);
  CHECK(leads_within(node_b, 15s));
  CHECK(reason().starts_with("typo is not a member; server-2 must wait"));
  CHECK(leads_within(node_c, 30s));
  run_for(35s);
  CHECK(transfers() == 3);
}

TEST_CASE_FIXTURE(preference_fixture, "preferred leader: an operator's transfer pauses the preference") {
  prefer("server-0");
  expect_ok("TROUPE TRANSFER-LEADER server-1");
  restart(node_c);
  REQUIRE_FALSE(leads_within(node_a, 20s));
  CHECK(reason(node_c).ends_with("because an operator has moved the leader"));
  CHECK(call(node_c, "INFO raft").find("raft_health:healthy") != std::string::npos);
  SUBCASE("for five minutes") { CHECK_FALSE(leads_within(node_a, 270s)); }
  SUBCASE("until the list is set again") { prefer("server-0"); }
  SUBCASE("until the preferred node restarts") { restart(node_a); }
  SUBCASE("until the operator chooses the preferred node") {
    expect_ok("TROUPE TRANSFER-LEADER server-0");
    transfer_leadership(node_a, node_b);
    REQUIRE(leads_within(node_b, 1s));
  }
  CHECK(leads_within(node_a, 20s));
}

TEST_CASE_FIXTURE(preference_fixture, "preferred leader: an unfit node is not chosen, and INFO says why") {
  std::string expected;
  SUBCASE("down") {
    crash(node_c);
    expected = "is unreachable";
  }
  SUBCASE("draining") {
    REQUIRE(call(node_c, "CONFIG SET draining yes") == "+OK\r\n");
    expected = "is draining or shutting down";
  }
  SUBCASE("stalled disk") {
    set_storage_latency(node_c, 1min);
    expected = "is stalled";
  }
  SUBCASE("small disk") {
    shrink_disk(node_c, 1);
    expected = "is low on disk space";
  }
  SUBCASE("no memory") {
    set_memory_level(node_c, store::memory_level::exhausted);
    expected = "is out of memory";
  }
  SUBCASE("broken link") {
    network().cut({node_b}, {node_c});
    expected = "has a broken link with server-1";
  }
  SUBCASE("removed") {
    expect_ok("TROUPE REMOVE server-2");
    expected = "is not a member";
  }
  SUBCASE("rejoining") {
    crash(node_c);
    wipe(node_c);
    start(node_c);
    REQUIRE(run_until([this] { return running(node_c); }, now() + 30s));
    set_storage_latency(node_c, 1min);
    expected = "is not a voter yet";
  }
  prefer("server-2");
  run_for(20s);
  CHECK(transfers() == 0);
  CHECK(reason() == "server-2 " + expected);
}

TEST_CASE_FIXTURE(preference_fixture,
                  "preferred leader: one whose disk stalls is replaced, and stays a follower") {
  prefer("server-0");
  set_storage_latency(node_a, 2min);
  submit(node_b, "SET k v");
  run_for(40s);
  CHECK(elect() != node_a);
  CHECK(transfers() == 0);
}

TEST_CASE("preferred leader: the option becomes the setting") {
  testkit::server_cluster_options options;
  options.server.preferred_leaders = {node_c};
  preference_fixture cluster(options);
  cluster.restart(node_c); // that ends the pause after the fixture's transfer
  CHECK(cluster.leads_within(node_c, 20s));
  CHECK(cluster.call(node_a, "CONFIG GET preferred*") ==
        "*2\r\n$17\r\npreferred-leaders\r\n$8\r\nserver-2\r\n");
  CHECK(cluster.call(node_a, "CONFIG SET preferred-leaders \"a\\nb\"").starts_with("-ERR CONFIG SET failed"));
}

TEST_CASE("preferred leader: chaos runs of servers and of shards make transfers") {
  using namespace testkit::chaos;
  for (const std::size_t shards : {0U, 2U}) {
    bool has_transferred = false;
    const auto logger = [&](instant, const std::string& line) {
      has_transferred |= line.find("to the preferred leader") != std::string::npos;
    };
    const auto run = [&](const auto& plan, const server_schedule& first_cluster) {
      if (!first_cluster.settings.preferred_leaders.empty())
        CHECK(run_schedule(plan, logger).violations == std::vector<std::string>{});
    };
    for (std::uint64_t seed = 1; seed <= 50 && !has_transferred; ++seed)
      if (shards == 0) {
        const auto plan = generate_server_schedule(seed);
        run(plan, plan);
      } else {
        const auto plan = generate_sharded_schedule(seed, shards);
        run(plan, plan.shards.front());
      }
    CHECK(has_transferred);
  }
}

} // namespace troupe::test::preferred_leaders_test
