// Scripts on a simulated cluster of servers.

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::scripts {

using namespace std::chrono_literals;

namespace {

constexpr auto increment = "EVAL \"return redis.call('incr','n')\" 0";

struct five_nodes : server_fixture {
  five_nodes() : server_fixture({.replicas = 5, .server = {.timeouts = {.request = 60s}}}) { run_for(3s); }
};

/// An iteration of an empty loop takes 50 microseconds.
constexpr auto two_second_increment = "EVAL \"redis.call('incr','n') for i=1,40000 do end return 7\" 0";
constexpr auto endless_increment = "EVAL \"redis.call('incr','n') while true do end\" 0";

struct slow_scripts : server_fixture {
  slow_scripts()
      : server_fixture(
            {.server = {.timeouts = {.request = 60s}, .scripts_take_time = true, .busy_threshold_ms = 100}}) {
    run_for(3s);
    first_leader = elect();
  }

  /// Returns once every node reports the script.
  client_id start_script(replica_id node, const std::string& script) {
    const auto client = submit(node, script);
    run_for(500ms);
    REQUIRE(internals().at(first_leader).is_router_busy());
    return client;
  }

  replica_id first_leader;
};

} // namespace

TEST_CASE_FIXTURE(five_nodes, "scripts: a script survives the failure of one leader, and runs once") {
  const auto leader_id = elect();
  const auto client = submit(follower(), increment);
  crash(leader_id);
  CHECK(await_reply(client) == ":1\r\n");
}

TEST_CASE_FIXTURE(five_nodes, "scripts: a script that has outlived two leaders is replaced with an error") {
  const auto origin = follower();
  for (const auto id : ids()) // it learns of each leader, but its writes do not arrive
    network().cut_one_way(origin, id);
  const auto client = submit(origin, std::string(increment) + "\r\nINCR n");
  for (int change = 0; change < 2; ++change) {
    const auto old_leader = elect();
    crash(old_leader);
    run_for(5s);
    start(old_leader);
  }
  heal();
  auto replies = await_reply(client);
  run_for(1s);
  CHECK(replies + read(client) == std::string(cluster::abandoned_script_error) + ":1\r\n");
}

TEST_CASE_FIXTURE(server_fixture, "scripts: no client sees the writes of a script before they commit") {
  const auto leader_id = elect();
  REQUIRE(call(leader_id, "SET n 1") == "+OK\r\n");
  const auto before = state(leader_id).checksum();
  isolate({leader_id});
  submit(leader_id, increment);
  run_for(100ms);
  CHECK(core(leader_id).log().last_index() > core(leader_id).commit_index());
  CHECK(state(leader_id).checksum() == before);
  heal();
}

TEST_CASE_FIXTURE(server_fixture, "scripts: SCRIPT KILL on a follower asks the leader") {
  CHECK(call(follower(), "SCRIPT KILL").starts_with("-NOTBUSY"));
  const auto origin = follower();
  isolate({origin});
  CHECK(call(origin, "FUNCTION KILL").starts_with("-TIMEOUT"));
  heal();
}

TEST_CASE_FIXTURE(slow_scripts, "slow scripts: every node answers BUSY, and heartbeats keep the leader") {
  const auto elections = internals().election_count();
  const auto started_at = now();
  const auto client = start_script(follower(), two_second_increment);
  for (const auto id : ids())
    CHECK(call(id, "GET n").starts_with("-BUSY"));
  CHECK(await_reply(client) == ":7\r\n");
  CHECK(now() - started_at > 1900ms);
  CHECK(internals().election_count() == elections);
  for (const auto id : ids())
    CHECK(call(id, "GET n") == "$1\r\n1\r\n");
}

TEST_CASE_FIXTURE(slow_scripts, "slow scripts: a revoked user cannot kill one through a node that lags") {
  const auto lagging = follower();
  REQUIRE(call(first_leader, "ACL SETUSER app on >secret +@all") == "+OK\r\n");
  const auto killer = submit(lagging, "AUTH app secret");
  REQUIRE(await_reply(killer) == "+OK\r\n");
  network().set_quality(first_leader, lagging, testkit::link_quality{.delay = 200ms, .jitter = {}});
  REQUIRE(call(first_leader, "ACL DELUSER app") == ":1\r\n");
  const auto client = submit(first_leader, two_second_increment);
  run_for(100ms);
  REQUIRE((internals().at(first_leader).is_router_busy() && sockets().is_connected(killer)));
  send(killer, "SCRIPT KILL\r\n");
  CHECK(await_reply(killer).substr(0, 7) == "-NOPERM");
  CHECK(await_reply(client) == ":7\r\n");
}

TEST_CASE_FIXTURE(slow_scripts, "slow scripts: SCRIPT KILL through any node reverts one script") {
  for (const auto id : ids()) {
    const auto client = start_script(follower(), endless_increment);
    CHECK(call(id, "FUNCTION KILL").starts_with("-BUSY"));
    CHECK(call(id, "SCRIPT KILL") == "+OK\r\n");
    CHECK(await_reply(client).starts_with("-ERR Script killed"));
  }
  CHECK(call(first_leader, two_second_increment) == ":7\r\n");
  CHECK(get("n") == "1");
}

TEST_CASE_FIXTURE(slow_scripts,
                  "slow scripts: a script whose leader is deposed meanwhile takes effect once") {
  const auto successor = follower();
  const auto client = start_script(first_leader, two_second_increment);
  transfer_leadership(first_leader, successor);
  run_for(200ms);
  REQUIRE(core(successor).role() == raft::role_kind::leader);
  CHECK(call(successor, "INCRBY n 10") == ":10\r\n");
  CHECK(internals().at(first_leader).is_router_busy());
  CHECK(await_reply(client) == ":7\r\n");
  CHECK(get("n") == "11");
}

TEST_CASE_FIXTURE(slow_scripts, "slow scripts: a script whose leader crashes meanwhile takes effect once") {
  const auto client = start_script(follower(), two_second_increment);
  crash(first_leader);
  CHECK_FALSE(internals().at(first_leader).is_router_busy());
  start(first_leader);
  CHECK(await_reply(client) == ":7\r\n");
  CHECK(get("n") == "1");
}

TEST_CASE_FIXTURE(slow_scripts,
                  "slow scripts: a paused node's script stands still, and continues afterwards") {
  const auto node = follower();
  const auto client = submit(node, "EVAL_RO \"for i=1,20000 do end return 7\" 0");
  run_for(200ms);
  pause(node);
  run_for(2s);
  CHECK(internals().at(node).is_router_busy());
  resume(node);
  CHECK(await_reply(client) == ":7\r\n");
}

TEST_CASE_FIXTURE(slow_scripts, "slow scripts: the scripts of two nodes end independently") {
  const auto reader = follower();
  const auto endless = submit(reader, "EVAL_RO \"while true do end\" 0");
  run_for(200ms);
  CHECK(call(first_leader, two_second_increment) == ":7\r\n");
  const auto killed = start_script(first_leader, endless_increment);
  REQUIRE(internals().at(reader).is_router_busy());
  CHECK(call(reader, "SCRIPT KILL") == "+OK\r\n"); // a node's own script comes first
  CHECK(await_reply(endless).starts_with("-ERR Script killed"));
  CHECK(internals().at(first_leader).is_router_busy());
  CHECK(await_reply(killed).find("max-script-time-ms") != std::string::npos);
  CHECK(get("n") == "1");
}

} // namespace troupe::test::scripts
