// ACL across the nodes of a cluster, including those that lag.

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace cluster_acl_tests {

using namespace troupe;
using namespace troupe::test;
using namespace std::chrono_literals;

const std::string ok = "+OK\r\n";

struct acl_cluster : server_fixture {
  explicit acl_cluster(const testkit::server_cluster_options& options = {}) : server_fixture(options) {
    REQUIRE(call(leader_id, "ACL SETUSER app on >secret +@all ~*") == ok);
    REQUIRE(ask(client, "AUTH app secret") == ok);
  }
  std::string ask(client_id from, const std::string& request) {
    send(from, request + "\r\n");
    return await_reply(from);
  }

  const replica_id leader_id = elect();
  const replica_id lagging = follower();
  const client_id client = connect(lagging); ///< logged in as `app`
};

TEST_CASE_FIXTURE(acl_cluster, "acl: a node that lags enforces acknowledged changes") {
  isolate({lagging});
  REQUIRE(call(leader_id, "ACL SETUSER app resetkeys") == ok);
  REQUIRE(call(leader_id, "ACL SETUSER new on >other") == ok);
  send(client, "SET k v\r\n");
  const auto newcomer = submit(lagging, "AUTH new other");
  heal();
  CHECK(await_reply(client).starts_with("-NOPERM"));
  CHECK(await_reply(newcomer) == ok);
  CHECK(call(leader_id, "ACL LOG").find("username\r\n$3\r\napp") != std::string::npos);
}

TEST_CASE_FIXTURE(acl_cluster,
                  "acl: a login against outdated users reaches no data, and ends when they arrive") {
  isolate({lagging});
  REQUIRE(call(leader_id, "ACL SETUSER app resetpass >other") == ok);
  const auto stale = connect(lagging);
  CHECK(ask(stale, "AUTH app secret") == ok);
  CHECK(ask(stale, "TROUPE MEMBERS").starts_with("*3"));
  send(stale, "SET k v\r\n");
  const auto remover = connect(lagging);
  CHECK(ask(remover, "AUTH app secret") == ok);
  send(remover, "TROUPE REMOVE " + name_of(lagging) + "\r\n");
  heal(); // before the requests time out, so only their check can stop them
  CHECK(await_reply(stale).starts_with("-NOAUTH"));
  CHECK(await_reply(remover).starts_with("-NOAUTH"));
  CHECK(state(leader_id).cluster().members().size() == 3);
  CHECK_FALSE(sockets().is_connected(stale));
  CHECK(ask(client, "GET k") == "$-1\r\n");
}

TEST_CASE_FIXTURE(acl_cluster, "acl: a restarted node admits no client that the cluster has locked out") {
  crash(lagging);
  REQUIRE(call(leader_id, "ACL SETUSER default off") == ok);
  start(lagging);
  const auto local = submit(lagging, "PING"), stored = submit(lagging, "SET k v");
  CHECK(await_reply(local).starts_with("-NOAUTH"));
  CHECK(await_reply(stored).starts_with("-NOAUTH"));
  for (const auto id : ids())
    crash(id);
  start(lagging);
  CHECK(call(lagging, "INFO").starts_with("-NOAUTH"));
  const auto admin = connect(lagging);
  CHECK(ask(admin, "AUTH app wrong").starts_with("-WRONGPASS"));
  CHECK(ask(admin, "AUTH app secret") == ok);
  CHECK(ask(admin, "INFO").starts_with('$'));
}

TEST_CASE("acl: a node disconnects a user whose deletion arrives in a snapshot") {
  acl_cluster cluster({.server = {.snapshot_after_bytes = 1}});
  cluster.isolate({cluster.lagging});
  REQUIRE(cluster.call(cluster.leader_id, "ACL DELUSER app") == ":1\r\n");
  const auto deleted_at = cluster.state(cluster.leader_id).applied();
  for (int n = 0; n < 100; ++n)
    cluster.call(cluster.leader_id, "SET k " + std::string(1'000, 'x'));
  cluster.reset_peer_connections(cluster.lagging);
  cluster.run_for(10s);
  CHECK(cluster.sockets().is_connected(cluster.client));
  cluster.heal();
  cluster.run_for(10s);
  cluster.read(cluster.client);
  CHECK(cluster.may_have_skipped(cluster.lagging, deleted_at));
  CHECK_FALSE(cluster.sockets().is_connected(cluster.client));
}

TEST_CASE_FIXTURE(acl_cluster, "acl: failed logins do not grow the log") {
  run_for(1s);
  const auto entries = internals().committed().size();
  for (const auto node : ids())
    CHECK(call(node, "AUTH app wrong").starts_with("-WRONGPASS"));
  CHECK(call(lagging, "ACL LOG").find("count\r\n:3\r\n") != std::string::npos);
  CHECK(internals().committed().size() == entries);
}

} // namespace cluster_acl_tests
