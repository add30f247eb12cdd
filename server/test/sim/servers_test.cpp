// Multi-node server tests. The numbered ones cover the bugs that Jepsen found in RedisRaft (2020), by
// RedisRaft issue number. `troupe-server-tools chaos` covers issues 26, 28, 42 and 50 to 53, and
// test/actors/disk covers 43.

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <list>
#include <map>
#include <set>

namespace troupe::test::servers_test {

using namespace std::chrono_literals;

namespace {

class three_node_cluster : public server_fixture {
 public:
  three_node_cluster() : server_fixture({.server = {.snapshot_after_bytes = 1'000}}) { run_for(3s); }
};

/// Consumes jobs in a loop with `BLPOP jobs 0`.
class worker {
 public:
  worker(server_fixture& servers, replica_id node)
      : servers_(servers), node_(node), client_(servers.connect(node)) {
    wait();
  }

  replica_id server() const { return node_; }
  /// Adds the job received since the last call, if any, to `done`.
  void collect(std::multiset<std::string>& done) {
    const auto reply = servers_.read(client_);
    if (reply.empty())
      return;
    REQUIRE(reply.starts_with("*2\r\n$4\r\njobs\r\n$"));
    const auto end = reply.rfind("\r\n");
    const auto begin = reply.rfind('\n', end - 1) + 1;
    done.insert(reply.substr(begin, end - begin));
    wait();
  }

 private:
  void wait() { servers_.send(client_, "BLPOP jobs 0\r\n"); }

  server_fixture& servers_;
  replica_id node_;
  client_id client_;
};

bool is_unavailable(const std::string& reply) {
  return reply.starts_with("-CLUSTERDOWN") || reply.starts_with("-TIMEOUT");
}

} // namespace

TEST_CASE("RedisRaft 13: a write through any node is applied once and appends one entry") {
  three_node_cluster cluster;
  for (const auto id : {node_a, node_b, node_c}) {
    const auto before = cluster.internals().committed().size();
    CHECK(cluster.call(id, fmt::format("RPUSH list{} x", id.value)) == ":1\r\n");
    cluster.run_for(5s);
    CHECK(cluster.call(id, fmt::format("LLEN list{}", id.value)) == ":1\r\n");
    CHECK(cluster.internals().committed().size() == before + 1);
  }
}

TEST_CASE("RedisRaft 14: failover loses no data") {
  three_node_cluster cluster;
  for (int n = 0; n < 100; ++n)
    cluster.call(node_a, fmt::format("SET k{} {}", n, n));
  for (int round = 0; round < 6; ++round) {
    const auto dead = cluster.elect();
    cluster.crash(dead);
    const auto next = cluster.elect();
    for (int n = 0; n < 100; n += 33)
      CHECK(cluster.call(next, fmt::format("GET k{}", n)) ==
            fmt::format("${}\r\n{}\r\n", std::to_string(n).size(), n));
    cluster.start(dead);
    cluster.run_for(1s);
  }
}

TEST_CASE("RedisRaft 17: an isolated leader cannot remove members") {
  three_node_cluster cluster;
  const auto old_leader = cluster.elect();
  cluster.isolate({old_leader});
  const auto other = old_leader == node_a ? node_b : node_a;
  const auto third = old_leader == node_c ? node_b : node_c;
  CHECK(is_unavailable(cluster.call(old_leader, "TROUPE REMOVE " + cluster.name_of(third))));
  CHECK(cluster.call(other, "SET k new") == "+OK\r\n");
  cluster.heal();
  cluster.run_for(3s);
  CHECK(cluster.call(old_leader, "GET k") == "$3\r\nnew\r\n");
}

TEST_CASE("RedisRaft 18, 30: reads never see an empty state after a full restart") {
  three_node_cluster cluster;
  CHECK(cluster.call(node_a, "SET k v") == "+OK\r\n");
  for (const auto id : {node_a, node_b, node_c})
    cluster.crash(id);
  cluster.start_all();
  const auto early = cluster.connect(node_c);
  cluster.send(early, "GET k\r\n");
  cluster.crash(node_a);
  cluster.crash(node_b);
  CHECK(is_unavailable(cluster.await_reply(early)));
  cluster.start_all();
  CHECK(cluster.call(node_c, "GET k") == "$1\r\nv\r\n");
}

TEST_CASE("RedisRaft 19: a deposed leader serves no stale reads") {
  three_node_cluster cluster;
  cluster.call(node_a, "SET k old");
  const auto old_leader = cluster.elect();
  cluster.isolate({old_leader});
  cluster.run_for(3s);
  const auto next = old_leader == node_a ? node_b : node_a;
  CHECK(cluster.call(next, "SET k new") == "+OK\r\n");
  const auto reader = cluster.connect(old_leader);
  cluster.send(reader, "GET k\r\n");
  cluster.run_for(100ms);
  CHECK(cluster.read(reader).empty());
  cluster.heal();
  CHECK(cluster.await_reply(reader) == "$3\r\nnew\r\n");
}

TEST_CASE("RedisRaft 21: a healthy cluster never reports a missing leader") {
  three_node_cluster cluster;
  const auto client = cluster.connect(cluster.follower());
  for (int n = 1; n <= 5'000; ++n) {
    cluster.send(client, "INCR n\r\n");
    REQUIRE(cluster.await_reply(client) == fmt::format(":{}\r\n", n));
    cluster.run_for(50ms);
  }
  CHECK(cluster.internals().election_count() == 1);
}

TEST_CASE("RedisRaft 23: a write rejected with CLUSTERDOWN is never applied") {
  three_node_cluster cluster;
  const auto isolated = cluster.follower();
  cluster.isolate({isolated});
  cluster.run_for(3s); // until the node has noticed the loss of its leader
  const auto reply = cluster.call(isolated, "SET k refused");
  CHECK(reply.starts_with("-CLUSTERDOWN"));
  cluster.heal();
  cluster.run_for(5s);
  CHECK(cluster.call(isolated, "GET k") == "$-1\r\n");
}

TEST_CASE("RedisRaft 25: without a leader, MULTI and DISCARD work and only EXEC fails") {
  three_node_cluster cluster;
  const auto isolated = cluster.follower();
  const auto client = cluster.connect(isolated);
  cluster.isolate({isolated});
  cluster.run_for(3s);
  cluster.send(client, "MULTI\r\nINCR n\r\nDISCARD\r\n");
  CHECK(cluster.await_reply(client, 10ms) == "+OK\r\n+QUEUED\r\n+OK\r\n");
  cluster.send(client, "MULTI\r\nINCR n\r\nEXEC\r\n");
  CHECK(cluster.await_reply(client, 10ms) == "+OK\r\n+QUEUED\r\n");
  CHECK(is_unavailable(cluster.await_reply(client)));
  cluster.heal();
  cluster.send(client, "PING\r\nINCR m\r\n");
  CHECK(cluster.await_reply(client).starts_with("+PONG\r\n"));
}

TEST_CASE("RedisRaft 44, 48, 49: a removed node rejoins with a new id from a snapshot") {
  three_node_cluster cluster;
  for (int round = 0; round < 4; ++round) {
    for (int n = 0; n < 50; ++n)
      cluster.call(node_a, fmt::format("APPEND k {}", n)); // enough for a snapshot
    CHECK(cluster.call(node_a, fmt::format("TROUPE REMOVE {}", cluster.name_of(node_c))) == "+OK\r\n");
    REQUIRE(cluster.run_until([&] { return cluster.was_removed(node_c); }, cluster.now() + 10s));
    const auto old_id = cluster.member_of(node_c);
    cluster.crash(node_c);
    cluster.wipe(node_c);
    cluster.start(node_c);
    REQUIRE(cluster.run_until([&] { return cluster.has_full_membership(); }, cluster.now() + 10s));
    CHECK(cluster.member_of(node_c) > old_id);
    CHECK(cluster.call(node_c, "GET k") == cluster.call(node_a, "GET k"));
  }
}

TEST_CASE("nodes compute checksums at the same index during writes") {
  three_node_cluster cluster;
  std::set<std::uint64_t> checksums;
  for (const auto* const value : {"1", "2", "1"}) {
    const auto before = cluster.last_checksum(node_a).index;
    cluster.call(node_a, fmt::format("SET k {}", value));
    CHECK(cluster.call(node_b, "TROUPE CHECKSUM") == "+OK\r\n");
    for (int n = 0; n < 100; ++n)
      cluster.call(node_c, fmt::format("APPEND more {}", n));
    cluster.run_for(100ms);
    CHECK(cluster.last_checksum(node_a).index > before);
    for (const auto other : {node_b, node_c}) {
      CHECK(cluster.last_checksum(other).is_comparable(cluster.last_checksum(node_a)));
      CHECK(cluster.last_checksum(other).value == cluster.last_checksum(node_a).value);
    }
    checksums.insert(cluster.last_checksum(node_a).value);
  }
  CHECK(checksums.size() == 3);
}

TEST_CASE("the leader starts a checksum periodically, unless the log has not grown") {
  server_fixture cluster({.server = {.snapshot_chunk_bytes = 200, .checksum_interval = 5s}});
  log_index previous;
  for (int round = 0; round < 2; ++round) {
    for (int n = 0; n < 50; ++n)
      cluster.call(node_b, fmt::format("SET key{} {}", n, round));
    cluster.run_for(7s);
    const auto checksum = cluster.last_checksum(node_a);
    CHECK(checksum.index > std::exchange(previous, checksum.index));
    for (const auto other : {node_b, node_c}) {
      CHECK(cluster.last_checksum(other).is_comparable(checksum));
      CHECK(cluster.last_checksum(other).value == checksum.value);
    }
  }
  cluster.run_for(20s);
  CHECK(cluster.last_checksum(node_a).index == previous);
}

TEST_CASE("a restarted node recomputes its checksum") {
  three_node_cluster cluster;
  cluster.call(node_b, "TROUPE CHECKSUM");
  cluster.run_for(100ms);
  cluster.crash(node_c);
  cluster.start(node_c);
  cluster.run_for(1s);
  CHECK(cluster.last_checksum(node_c).is_comparable(cluster.last_checksum(node_a)));
  CHECK(cluster.last_checksum(node_c).value == cluster.last_checksum(node_a).value);
}

// ---- data loss

TEST_CASE("a node that has lost data rejoins under a new id") {
  three_node_cluster cluster;
  const auto victim = cluster.follower();
  const auto older = cluster.copy_disk(victim);
  CHECK(cluster.call(victim, "SET k v") == "+OK\r\n");
  cluster.run_for(1s);
  cluster.shut_down(victim);
  SUBCASE("the end of its log is zeroed") { cluster.zero_log_tail(victim); }
  SUBCASE("its directory is rolled back") { cluster.restore_disk(victim, older); }
  cluster.start(victim);
  CHECK(
      cluster.run_until([&] { return cluster.member_of(victim) != victim && cluster.has_full_membership(); },
                        cluster.now() + 10s));
  CHECK(cluster.call(victim, "GET k") == "$1\r\nv\r\n");
}

// ---- blocking commands

TEST_CASE("BLPOP delivers each job once across nodes and leader changes") {
  three_node_cluster cluster;
  std::list<worker> workers;
  for (const auto id : {node_a, node_b, node_c, node_a, node_b, node_c})
    workers.emplace_back(cluster, id);
  std::multiset<std::string> done;
  constexpr std::size_t jobs = 60;
  const auto run_workers = [&](duration interval) {
    for (const auto end = cluster.now() + interval; cluster.now() < end; cluster.run_for(1ms))
      for (auto& consumer : workers)
        consumer.collect(done);
  };
  for (std::size_t n = 0; n < jobs; ++n) {
    if (n % 10 == 5)
      cluster.call(node_a, fmt::format("TROUPE TRANSFER-LEADER {}",
                                       cluster.name_of(cluster.elect() == node_b ? node_c : node_b)));
    CHECK(cluster.call(n % 2 == 0 ? node_a : node_b, fmt::format("RPUSH jobs {}", n)).starts_with(':'));
    run_workers(2ms);
  }
  run_workers(1s);
  CHECK(done.size() == jobs);
  CHECK(std::set(done.begin(), done.end()).size() == jobs);

  const auto dead = cluster.elect();
  cluster.crash(dead);
  std::erase_if(workers, [&](const auto& consumer) { return consumer.server() == dead; });
  CHECK(cluster.call(dead == node_a ? node_b : node_a, "RPUSH jobs last").starts_with(':'));
  run_workers(1s);
  CHECK(done.count("last") == 1);
}

TEST_CASE("BRPOP on an empty list times out without appending to the log") {
  three_node_cluster cluster;
  const auto before = cluster.internals().committed().size();
  const auto client = cluster.connect(cluster.follower());
  const auto start_time = cluster.now();
  cluster.send(client, "BRPOP jobs 0.7\r\n");
  CHECK(cluster.await_reply(client) == "*-1\r\n");
  CHECK(cluster.now() - start_time >= 700ms);
  CHECK(cluster.now() - start_time < 750ms);
  CHECK(cluster.internals().committed().size() == before);
}

TEST_CASE("published messages reach subscribers on all nodes in the same order") {
  server_fixture cluster({.replicas = 3});
  cluster.run_for(3s);
  std::map<replica_id, client_id> subscribers;
  for (const auto id : {node_a, node_b, node_c}) {
    subscribers[id] = cluster.connect(id);
    cluster.send(subscribers[id], "SUBSCRIBE news\r\n");
    CHECK(cluster.await_reply(subscribers[id]).ends_with(":1\r\n"));
  }
  for (const auto id : {node_c, node_a})
    cluster.send(cluster.connect(id), fmt::format("PUBLISH news {}\r\nPUBLISH news again\r\n", id.value));
  cluster.run_for(100ms);
  const auto messages = cluster.read(subscribers[node_a]);
  CHECK(std::count(messages.begin(), messages.end(), '*') == 4);
  CHECK(cluster.read(subscribers[node_b]) == messages);
  CHECK(cluster.read(subscribers[node_c]) == messages);
}

TEST_CASE("XREAD BLOCK wakes up for entries added through another node") {
  three_node_cluster cluster;
  cluster.call(node_b, "XADD x 1-1 field old");
  const auto reader = cluster.connect(node_a);
  cluster.send(reader, "XREAD BLOCK 0 STREAMS x $\r\n");
  cluster.run_for(2s);
  CHECK(cluster.read(reader).empty());
  cluster.call(node_b, "XADD x 1-2 field new");
  cluster.run_for(1s);
  const auto reply = cluster.read(reader);
  CHECK(reply.find("new") != reply.npos);
  CHECK(reply.find("old") == reply.npos);
}

TEST_CASE("a read after a timed-out write sees later writes by other clients") {
  three_node_cluster cluster;
  cluster.call(node_a, "SET k 0");
  const auto victim = cluster.elect() == node_c ? node_b : node_c;
  cluster.network().cut_one_way(node_a, victim);
  cluster.network().cut_one_way(victim == node_c ? node_b : node_c, victim);
  const auto client = cluster.connect(victim);
  cluster.send(client, "SET k 1\r\n"); // commits, but this node does not learn of it
  cluster.run_for(6s);
  CHECK(cluster.read(client).starts_with("-TIMEOUT"));
  CHECK(cluster.call(node_a, "SET k 2") == "+OK\r\n");
  cluster.send(client, "GET k\r\n");
  cluster.heal();
  cluster.run_for(3s);
  CHECK(cluster.read(client) == "$1\r\n2\r\n");
}

TEST_CASE("the router bounds the reply bytes buffered for one client") {
  server_fixture server(
      {.replicas = 1, .server = {.max_client_reply_batch_bytes = 50'000, .response_window_bytes = 8 << 20}});
  const auto client = server.connect(node_a);
  const auto execute = [&](std::string_view commands) {
    server.send(client, commands);
    server.run_for(3s);
    return server.read(client);
  };
  execute("SETRANGE k 20000 x\r\n");
  const auto value = execute("GET k\r\n");
  std::string pipeline; // long enough for three commands to share a batch, however the socket fragments it
  for (int n = 0; n < 12; ++n)
    pipeline += "GET k\r\n";
  const auto replies = execute(pipeline);
  CHECK(replies.starts_with(value));
  CHECK(replies.find(value + value + "-ERR This command was executed") != std::string::npos);
  CHECK((execute("GET k\r\n") == value));
}

TEST_CASE("limits: the reply limit is local, and request limits are replicated and durable") {
  server_fixture cluster({.replicas = 3});
  cluster.run_for(3s);
  const auto execute = [&](replica_id node, const std::string& commands) {
    const auto client = cluster.connect(node);
    cluster.send(client, commands + "\r\n");
    cluster.run_for(100ms);
    return cluster.read(client);
  };
  CHECK(execute(node_a, "CONFIG SET max-reply-size 1kb\r\nTROUPE LIMITS max-request-memory 4kb") ==
        "+OK\r\n+OK\r\n");
  CHECK(execute(node_b, "SETRANGE rejected 50000 x").starts_with("-ERR request exceeds max-request-memory"));
  execute(node_b, "SETRANGE k 2000 x");
  const std::string error = "-ERR reply exceeds max-reply-size (1024 bytes). Read the data in parts, or "
                            "pipeline without MULTI.\r\n";
  CHECK(execute(node_b, "GET k") == error);
  CHECK(execute(node_a, "MULTI\r\nSTRLEN k\r\nCOMMAND\r\nGET k\r\nEXEC")
            .ends_with("*3\r\n:2001\r\n" + error + error));
  CHECK(execute(node_c, "GETDEL k").starts_with("-ERR request exceeds max-reply-size"));
  CHECK(execute(node_c, "DEL k") == ":1\r\n");
  execute(node_b, "TROUPE LIMITS max-request-memory 8kb");
  cluster.crash(node_c);
  cluster.start_all();
  cluster.run_for(3s);
  CHECK(execute(node_c, "EXISTS k rejected") == ":0\r\n");
  CHECK(execute(node_c, "TROUPE LIMITS").find(":8192\r\n") != std::string::npos);
}

TEST_CASE("settings: a change through one node applies on all, and survives snapshots and restarts") {
  server_fixture cluster({.replicas = 3});
  cluster.run_for(3s);
  const auto subscriber = cluster.submit(node_c, "SUBSCRIBE __keyevent@0__:expired");
  cluster.await_reply(subscriber);
  REQUIRE(cluster.call(node_a, "CONFIG SET notify-keyspace-events Ex save '60 1'") == "+OK\r\n");
  CHECK(cluster.call(node_b, "CONFIG GET save").ends_with("60 1\r\n"));
  cluster.call(node_b, "SET session x PX 10");
  CHECK(cluster.await_reply(subscriber).ends_with("session\r\n"));
  cluster.call(node_a, "TROUPE CHECKSUM"); // takes a snapshot
  cluster.run_for(1s);
  for (const auto node : cluster.ids())
    cluster.crash(node);
  cluster.start_all();
  CHECK(cluster.call(node_c, "CONFIG GET notify-keyspace-events").ends_with("xE\r\n"));
}

TEST_CASE("a read of a hash does not starve while a field expires every millisecond") {
  server_fixture cluster({.replicas = 3, .network = {.delay = 5ms}});
  cluster.run_for(3s);
  const auto node = cluster.follower();
  std::string writes = "MULTI\r\n";
  for (int ttl_ms = 1; ttl_ms <= 1'000; ++ttl_ms)
    writes += "HSETEX h PX " + std::to_string(ttl_ms) + " FIELDS 1 " + std::to_string(ttl_ms) + " v\r\n";
  const auto writer = cluster.submit(node, writes + "EXEC");
  cluster.run_for(200ms);
  REQUIRE(cluster.read(writer).ends_with(":1\r\n"));
  CHECK(cluster.call(node, "HMGET h 50 1000", 200ms) == "*2\r\n$-1\r\n$1\r\nv\r\n");
  CHECK(cluster.call(node, "INFO keyspace").find("keys_with_volatile_items=1") != std::string::npos);
  cluster.run_for(1s);
  CHECK(cluster.call(node, "INFO stats").find("expired_fields:1000\r\n") != std::string::npos);
}

TEST_CASE("INFO counts the hits, misses and expired keys of a node since CONFIG RESETSTAT") {
  server_fixture cluster({.replicas = 3});
  cluster.run_for(3s);
  const auto run = [&](const std::string& commands) {
    const auto client = cluster.submit(node_b, commands);
    cluster.run_for(1s);
    return cluster.read(client);
  };
  run("GET earlier\r\nCONFIG RESETSTAT\r\nSET brief 1 PX 10\r\nSET k 1 EX 100\r\nINCR k\r\nMGET k k none");
  const auto info = run("INFO stats keyspace");
  CHECK(info.find("expired_keys:1\r\nkeyspace_hits:2\r\nkeyspace_misses:1\r\n") != std::string::npos);
  CHECK(info.find("db0:keys=1,expires=1,avg_ttl=99") != std::string::npos);
}

} // namespace troupe::test::servers_test
