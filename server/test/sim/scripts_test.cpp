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

} // namespace troupe::test::scripts
