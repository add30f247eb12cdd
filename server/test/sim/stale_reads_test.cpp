// READONLY connections, with and without `stale-reads yes`.

#include "server/sim/wire.hpp"
#include "server/test/sim/server_fixture.hpp"

namespace troupe::test::stale_reads {

namespace {

using namespace std::chrono_literals;
using testkit::wire::bulk;

const std::string ok = "+OK\r\n", nil = "$-1\r\n";
constexpr duration election_timeout = router::server_timeouts{}.election;

/// The key `k` is `old`, and a follower has a READONLY connection.
struct readonly_fixture : server_fixture {
  explicit readonly_fixture(const testkit::server_cluster_options& options = {}) : server_fixture(options) {
    REQUIRE(call(primary, "SET k old") == ok);
    REQUIRE(call(primary, "CONFIG SET stale-reads yes") == ok);
    run_for(1s);
    reader = connect_readonly(replica);
  }

  client_id connect_readonly(replica_id node) {
    const auto client = submit(node, "READONLY");
    REQUIRE(await_reply(client) == ok);
    return client;
  }
  /// Returns the replies that arrive within `wait`. By default, no message between nodes has time for that.
  std::string ask(client_id client, const std::string& commands, duration wait = {}) {
    send(client, commands + "\r\n");
    run_for(wait);
    return read(client);
  }
  /// Cuts the follower off, and changes `k` to `new`.
  void fall_behind() {
    isolate({replica});
    REQUIRE(call(primary, "SET k new") == ok);
  }
  bool is_refused(client_id client) { return ask(client, "GET k").starts_with("-MASTERDOWN"); }

  replica_id primary = elect();
  replica_id replica = follower();
  client_id reader = 0;
};

} // namespace

TEST_SUITE_BEGIN("stale reads");

TEST_CASE("a follower serves a READONLY connection without the leader, in every topology") {
  for (const auto topology :
       {resp::topology::standalone, resp::topology::sentinel, resp::topology::cluster}) {
    readonly_fixture cluster({.server = {.topology = topology}});
    cluster.fall_behind();
    CHECK(cluster.ask(cluster.reader, "GET k\r\nDBSIZE") == bulk("old") + ":1\r\n");
    CHECK(cluster.ask(cluster.reader, "CLIENT INFO").find(" flags=r ") != std::string::npos);
    CHECK(cluster.ask(cluster.reader, "INFO stats").find("stale_reads:2\r\n") != std::string::npos);
    CHECK(cluster.call(cluster.replica, "GET k").starts_with("-CLUSTERDOWN")); // another connection
  }
}

TEST_CASE_FIXTURE(server_fixture, "READONLY changes nothing by default") {
  const auto node = follower();
  CHECK(call(node, "CONFIG GET stale-reads").ends_with(bulk("no")));
  const auto client = submit(node, "READONLY");
  REQUIRE(await_reply(client) == ok);
  run_for(1s);
  isolate({node});
  send(client, "GET k\r\n");
  CHECK(await_reply(client).starts_with("-CLUSTERDOWN"));
}

TEST_CASE_FIXTURE(readonly_fixture, "turning the setting off makes READONLY connections linearizable") {
  REQUIRE(call(primary, "CONFIG SET stale-reads no") == ok);
  run_for(50ms);
  fall_behind();
  CHECK(ask(reader, "GET k", 10s).starts_with("-CLUSTERDOWN"));
}

TEST_CASE("READWRITE, RESET, WATCH, transactions and blocking reads do not get stale data") {
  for (const std::string commands : {"READWRITE\r\nGET k", "RESET\r\nGET k", "WATCH k\r\nGET k",
                                     "MULTI\r\nGET k\r\nEXEC", "XREAD BLOCK 1 STREAMS k 0"}) {
    CAPTURE(commands);
    readonly_fixture cluster;
    cluster.fall_behind();
    auto replies = cluster.ask(cluster.reader, commands, 50ms);
    CHECK(replies.find("WRONGTYPE") == std::string::npos);
    cluster.heal();
    cluster.run_for(4s);
    replies += cluster.read(cluster.reader);
    CHECK(replies.find(commands.starts_with("XREAD") ? "WRONGTYPE" : bulk("new")) != std::string::npos);
  }
}

TEST_CASE_FIXTURE(readonly_fixture, "reads are linearizable from WATCH until UNWATCH") {
  REQUIRE(ask(reader, "WATCH k", 100ms) == ok);
  const auto other = connect_readonly(replica);
  REQUIRE(ask(other, "WATCH k\r\nUNWATCH", 100ms) == ok + ok);
  fall_behind();
  CHECK(ask(other, "GET k") == bulk("old"));
  CHECK(ask(reader, "GET k", 10s).starts_with("-CLUSTERDOWN"));
}

TEST_CASE_FIXTURE(readonly_fixture,
                  "a stale read sees the earlier writes of its pipeline, and no later ones") {
  CHECK(ask(reader, "GET k\r\nSET k a\r\nGET k\r\nSET k b\r\nGET k", 100ms) ==
        bulk("old") + ok + bulk("a") + ok + bulk("b"));
}

TEST_CASE_FIXTURE(readonly_fixture, "a stale read does not overtake a linearizable one") {
  fall_behind();
  CHECK(ask(reader, "READWRITE\r\nGET k\r\nREADONLY\r\nGET k") == ok);
  heal();
  run_for(3s);
  CHECK(read(reader) == bulk("new") + ok + bulk("new"));
}

TEST_CASE_FIXTURE(readonly_fixture, "a stale read waits for a key's expiry, and later reads wait with it") {
  REQUIRE(ask(reader, "SET brief 1 PX 100", 50ms) == ok);
  fall_behind();
  run_for(100ms);
  CHECK(ask(reader, "MGET brief k\r\nGET k").empty());
  heal();
  run_for(3s);
  CHECK(read(reader) == "*2\r\n" + nil + bulk("new") + bulk("new"));
}

TEST_CASE_FIXTURE(readonly_fixture, "remaining TTLs keep falling while nothing is written") {
  REQUIRE(ask(reader, "EXPIRE k 100", 100ms) == ":1\r\n");
  run_for(10s);
  CHECK(ask(reader, "TTL k") == ":90\r\n");
}

TEST_CASE("a read after a write that has timed out is not served locally") {
  readonly_fixture cluster({.server = {.timeouts = {.request = 100ms}}});
  cluster.isolate({cluster.replica});
  cluster.send(cluster.reader, "SET k mine\r\n");
  REQUIRE(cluster.await_reply(cluster.reader).starts_with("-TIMEOUT"));
  CHECK(cluster.ask(cluster.reader, "GET k", 1s).starts_with('-'));
}

TEST_CASE("a node that is cut off refuses stale reads after an election timeout, until it is back") {
  for (const bool is_leader : {false, true}) {
    CAPTURE(is_leader);
    readonly_fixture cluster;
    const auto node = is_leader ? cluster.primary : cluster.replica;
    const auto client = cluster.connect_readonly(node);
    cluster.isolate({node});
    cluster.run_for(election_timeout / 2);
    CHECK(cluster.ask(client, "GET k") == bulk("old"));
    cluster.run_for(election_timeout / 2);
    CHECK(cluster.ask(client, "GET k", election_timeout).starts_with("-MASTERDOWN"));
    CHECK(cluster.is_refused(client));
    cluster.heal();
    cluster.run_for(10s);
    CHECK(cluster.ask(client, "GET k") == bulk("old"));
  }
}

TEST_CASE("a follower refuses stale reads if its leader is in the minority too") {
  readonly_fixture cluster({.replicas = 5});
  cluster.isolate({cluster.primary, cluster.replica});
  cluster.run_for(election_timeout * 3 / 2);
  CHECK(cluster.is_refused(cluster.reader));
}

TEST_CASE_FIXTURE(readonly_fixture, "a node that was paused catches up before it serves a stale read") {
  pause(replica);
  fall_behind();
  run_for(2 * election_timeout);
  resume(replica);
  CHECK(ask(reader, "GET k").find("old") == std::string::npos);
}

TEST_CASE_FIXTURE(readonly_fixture,
                  "a node that restarts serves no stale read before it has reached the leader") {
  shut_down(replica);
  fall_behind();
  start(replica);
  const auto client = connect_readonly(replica);
  CHECK(ask(client, "GET k", 10s).starts_with('-'));
  heal();
  run_for(10s);
  const auto next_client = connect_readonly(replica); // the node has closed the first connection
  CHECK(ask(next_client, "GET k") == bulk("new"));
}

TEST_CASE_FIXTURE(readonly_fixture, "a node that has missed its removal refuses stale reads") {
  fall_behind();
  REQUIRE(call(primary, "TROUPE REMOVE " + name_of(replica)) == ok);
  run_for(election_timeout * 3 / 2);
  CHECK(is_refused(reader));
}

TEST_CASE_FIXTURE(readonly_fixture, "stale reads go on while a crashed leader is replaced") {
  crash(primary);
  for (int n = 0; n < 200; ++n) {
    REQUIRE(ask(reader, "GET k") == bulk("old"));
    run_for(10ms);
  }
}

TEST_CASE_FIXTURE(readonly_fixture, "a cached stale value is invalidated when the node catches up") {
  REQUIRE(ask(reader, "HELLO 3\r\nCLIENT TRACKING ON", 100ms).ends_with(ok));
  fall_behind();
  REQUIRE(ask(reader, "GET k") == bulk("old"));
  heal();
  CHECK(await_reply(reader).find("invalidate") != std::string::npos);
}

TEST_CASE_FIXTURE(readonly_fixture, "a stale read does not confirm a login that has been revoked") {
  const auto admin = connect(primary);
  isolate({replica});
  send(admin, "CONFIG SET requirepass secret\r\n");
  REQUIRE(await_reply(admin) == ok);
  const auto intruder = connect_readonly(replica);
  REQUIRE(ask(intruder, "GET k") == bulk("old"));
  ask(intruder, "SET k stolen");
  heal();
  run_for(10s);
  CHECK(ask(admin, "GET k", 100ms) == bulk("old"));
}

TEST_CASE_FIXTURE(readonly_fixture, "revoked permissions allow stale reads, but no write") {
  const auto admin = connect(primary);
  REQUIRE(ask(admin, "ACL SETUSER app on >secret +@all ~* &*", 100ms) == ok);
  REQUIRE(ask(reader, "AUTH app secret", 100ms) == ok);
  isolate({replica});
  send(admin, "ACL SETUSER app -@all\r\n");
  REQUIRE(await_reply(admin) == ok);
  CHECK(ask(reader, "GET k") == bulk("old"));
  ask(reader, "SET k stolen\r\nCLIENT PAUSE 600000");
  heal();
  run_for(10s);
  CHECK(read(reader).find(ok) == std::string::npos);
  CHECK(ask(reader, "GET k", 100ms).starts_with("-NOPERM"));
  CHECK(call(primary, "GET k") == bulk("old"));
}

TEST_SUITE_END();

} // namespace troupe::test::stale_reads
