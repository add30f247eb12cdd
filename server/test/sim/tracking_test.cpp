// CLIENT TRACKING across nodes, and under faults.

#include "server/test/sim/server_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::sim_tracking_test {

using namespace std::chrono_literals;

namespace {

struct caching_fixture : test::server_fixture {
  /// Runs commands to completion, and returns their replies.
  std::string run(test::client_id client, const std::string& commands) {
    send(client, commands + "\r\n");
    run_for(200ms);
    return read(client);
  }
  /// A RESP2 client that is subscribed to invalidations, and its id.
  std::pair<test::client_id, std::string> connect_target(replica_id node) {
    const auto client = connect(node);
    const auto id = run(client, "CLIENT ID");
    run(client, "SUBSCRIBE __redis__:invalidate");
    return {client, id.substr(1, id.size() - 3)};
  }

  const replica_id leader_node = elect();
  const std::vector<replica_id> others = followers();
  const std::string all_invalid = ">2\r\n$10\r\ninvalidate\r\n_\r\n";
};

} // namespace

TEST_CASE_FIXTURE(caching_fixture,
                  "tracking: a node that is cut off invalidates all keys within three seconds") {
  const auto client = connect(others[0]);
  run(client, "HELLO 3\r\nCLIENT TRACKING ON\r\nGET k");
  run_for(10s);
  CHECK(read(client) == "");
  isolate({others[0]});
  CHECK(await_reply(client, 3s + 10ms) == all_invalid);
}

TEST_CASE("tracking: installing a snapshot invalidates all keys") {
  test::server_fixture cluster({.server = {.snapshot_after_bytes = 2'000}});
  const auto node = cluster.follower();
  const auto leader = cluster.elect();
  const auto client = cluster.submit(node, "HELLO 3\r\nCLIENT TRACKING ON\r\nGET k");
  cluster.run_for(200ms);
  cluster.read(client);
  const auto missed = cluster.state(node).applied() + 1;
  cluster.isolate({node});
  for (int n = 0; n < 100; ++n)
    cluster.call(leader, "SET k " + std::string(1'000, 'x'));
  cluster.heal();
  const auto healed_at = cluster.now();
  CHECK(cluster.await_reply(client) == ">2\r\n$10\r\ninvalidate\r\n_\r\n");
  CHECK(cluster.now() < healed_at + 2s);
  CHECK(cluster.may_have_skipped(node, missed));
}

TEST_CASE_FIXTURE(caching_fixture, "tracking: REDIRECT to another node carries only permitted names") {
  run_for(2s);
  call(leader_node, "ACL SETUSER app on nopass +@all ~app:*");
  const auto [target, id] = connect_target(others[0]);
  CHECK(run(connect(others[1]), "AUTH app x\r\nCLIENT TRACKING ON BCAST REDIRECT " + id) == "+OK\r\n+OK\r\n");
  call(leader_node, "MSET secret:1 1 app:1 1");
  CHECK(await_reply(target).ends_with("__redis__:invalidate\r\n*1\r\n$5\r\napp:1\r\n"));
}

TEST_CASE_FIXTURE(caching_fixture, "tracking: REDIRECT to another node survives lost messages, or ends") {
  run_for(2s);
  const auto [target, id] = connect_target(others[0]);
  const auto resp2 = connect(leader_node), resp3 = connect(leader_node);
  CHECK(run(resp2, fmt::format("CLIENT TRACKING ON REDIRECT {}", std::stoull(id) + (1 << 30)))
            .starts_with("-ERR"));
  CHECK(run(resp2, "CLIENT TRACKING ON REDIRECT " + id + "\r\nMGET a b").starts_with("+OK"));
  run(resp3, "HELLO 3\r\nCLIENT TRACKING ON REDIRECT " + id + "\r\nGET b");
  call(others[1], "SET a 1");
  reset_peer_connections(others[0]);
  CHECK(await_reply(target).ends_with("__redis__:invalidate\r\n*1\r\n$1\r\na\r\n"));
  run_for(2s);
  isolate({others[0]});
  call(others[1], "SET b 1");
  CHECK(await_reply(resp3, 2'100ms) == ">2\r\n$21\r\ntracking-redir-broken\r\n:" + id + "\r\n");
  run_for(10ms);
  CHECK_FALSE(sockets().is_connected(resp2));
}

TEST_CASE_FIXTURE(caching_fixture,
                  "tracking: a REDIRECT target is closed when the tracking node falls silent") {
  run_for(2s);
  const auto [target, id] = connect_target(others[0]);
  CHECK(run(connect(others[1]), "CLIENT TRACKING ON REDIRECT " + id) == "+OK\r\n");
  run_for(10s);
  CHECK(read(target) == "");
  CHECK(sockets().is_connected(target));
  isolate({others[1]});
  run_for(5s);
  read(target);
  CHECK_FALSE(sockets().is_connected(target));
}

TEST_CASE_FIXTURE(caching_fixture,
                  "CLIENT PAUSE delays the notification of an expired key, but not its invalidation") {
  const auto client = connect(others[0]);
  run(client, "CONFIG SET notify-keyspace-events Ex");
  run(client, "HELLO 3\r\nCLIENT TRACKING ON\r\nSUBSCRIBE __keyevent@0__:expired");
  run(client, "SET k 1 PX 500\r\nGET k\r\nCLIENT PAUSE 2000 WRITE");
  CHECK(await_reply(client, 1s).find("invalidate") != std::string::npos);
  CHECK(run(client, "GET k") == "_\r\n");
  CHECK(await_reply(client).ends_with("expired\r\n$1\r\nk\r\n"));
}

} // namespace troupe::test::sim_tracking_test
