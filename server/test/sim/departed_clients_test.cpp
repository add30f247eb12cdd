// Clients that leave a node while it cannot notice, and a node that sends its clients away.

#include "server/test/sim/server_fixture.hpp"

namespace troupe::test::departed_clients_test {

using namespace std::chrono_literals;
using testkit::node_thread;

namespace {

struct queue_cluster : server_fixture {
  queue_cluster() {
    REQUIRE(run_until([this] { return has_full_membership(); }, now() + 30s));
    REQUIRE(put("k", "v"));
    run_for(2s);
  }
  bool is_connected(client_id client) { return sockets().is_connected(client); }

  /// Sends `repeated` many times and then `last`, and leaves before the first reply.
  void send_and_leave(const std::string& repeated, int count, const std::string& last) {
    const auto node = follower();
    const auto client = connect(node);
    std::string pipeline;
    for (int n = 0; n < count; ++n)
      pipeline += repeated + "\r\n";
    pause(node);
    send(client, pipeline + last + "\r\n");
    sockets().disconnect(client);
    run_for(100ms);
    resume(node);
    run_for(5s);
    CHECK(call(node, "CLIENT LIST ID " + std::to_string(client)) == "$0\r\n\r\n");
  }
};

} // namespace

TEST_SUITE_BEGIN("server: departed clients");

TEST_CASE("a blocking command takes nothing for a client whose end of input is still unread") {
  struct example {
    std::string blocking, push, count;
  };
  const example examples[] = {
      {"BRPOP jobs 0", "RPUSH jobs a", "LLEN jobs"},
      {"BLMOVE jobs taken LEFT LEFT 0\r\nPING", "RPUSH jobs a", "LLEN jobs"},
      {"BZPOPMIN jobs 0", "ZADD jobs 1 a", "ZCARD jobs"},
      {"XREADGROUP GROUP g c BLOCK 0 STREAMS x >", "XADD x * f v",
       R"(EVAL "return 1 - redis.call('xpending', 'x', 'g')[1]" 0)"},
  };
  for (const auto& next : examples)
    for (const bool has_blocked : {true, false}) {
      CAPTURE(next.blocking);
      CAPTURE(has_blocked);
      queue_cluster cluster;
      const auto leader = cluster.elect(), node = cluster.follower();
      REQUIRE(cluster.call(leader, "XGROUP CREATE x g $ MKSTREAM") == "+OK\r\n");
      const auto worker = cluster.connect(node);
      if (has_blocked)
        cluster.send(worker, next.blocking + "\r\n");
      cluster.run_for(100ms);
      cluster.internals().at(node).stall(node_thread::clients);
      if (!has_blocked)
        cluster.send(worker, next.blocking + "\r\n");
      cluster.sockets().disconnect(worker);
      cluster.call(leader, next.push);
      cluster.run_for(100ms);
      cluster.internals().at(node).end_stall(node_thread::clients);
      cluster.run_for(1s);
      CHECK(cluster.call(leader, next.count) == ":1\r\n");
    }
}

TEST_CASE_FIXTURE(queue_cluster, "the writes of a client that has left still run, if they do not block") {
  const auto node = follower();
  const auto client = connect(node);
  pause(node);
  send(client, "RPUSH jobs a b c\r\nLPOP jobs\r\nINCR n\r\n");
  sockets().disconnect(client);
  run_for(100ms);
  resume(node);
  run_for(1s);
  CHECK(call(node, "LLEN jobs") == ":2\r\n");
  CHECK(get("n") == "1");
}

TEST_CASE_FIXTURE(queue_cluster, "a pipeline runs to its end although its replies cannot be written") {
  send_and_leave("INCR n", 1'000, "MULTI\r\nINCR n");
  CHECK(get("n") == "1000");
  send_and_leave("MULTI\r\nINCR m\r\nEXEC\r\nGET m\r\nPING", 50, "SUBSCRIBE c");
  CHECK(get("m") == "50");
}

TEST_CASE_FIXTURE(queue_cluster, "a pipeline of a client that has left takes no held or awaited element") {
  REQUIRE(call(elect(), "CONFIG SET redeliver-pops held") == "+OK\r\n");
  send_and_leave("RPUSH held a\r\nLPOP held\r\nRPUSH plain a", 200, "BLPOP plain 0");
  CHECK(call(elect(), "LLEN held") == ":200\r\n");
  CHECK(call(elect(), "LLEN plain") == ":200\r\n");
}

TEST_CASE_FIXTURE(queue_cluster, "a pipeline of a client that has left keeps the order of a held queue") {
  std::string push = "RPUSH held";
  for (int n = 0; n < 600; ++n)
    push += " " + std::to_string(n);
  REQUIRE(call(elect(), "CONFIG SET redeliver-pops held") == "+OK\r\n");
  REQUIRE(call(elect(), push) == ":600\r\n");
  REQUIRE(call(elect(), "RPUSH plain a b") == ":2\r\n");
  const auto before = call(elect(), "LRANGE held 0 -1");
  send_and_leave("LPOP held", 1'000, "RPOP held\r\nLMPOP 2 plain held LEFT");
  CHECK(call(elect(), "LRANGE held 0 -1") == before);
  CHECK(call(elect(), "LLEN plain") == ":1\r\n");
  CHECK(call(follower(), "INFO commandstats").find("cmdstat_rpop") == std::string::npos);
}

TEST_CASE_FIXTURE(queue_cluster, "a pipeline of a client that has left ends only where it would block") {
  REQUIRE(call(elect(), "RPUSH jobs a") == ":1\r\n");
  send_and_leave("INCR n", 700, "BLPOP jobs 0\r\nINCR n\r\nBLPOP none 0\r\nINCR n");
  CHECK(get("n") == "701");
  send_and_leave("BLMOVE jobs taken LEFT LEFT 0\r\nINCR n", 2, "PING");
  CHECK(get("n") == "703");
  CHECK(call(elect(), "LLEN jobs") == ":1\r\n");
  send_and_leave("DEL jobs", 1, "BLPOP jobs 0\r\nINCR n");
  CHECK(get("n") == "703");
}

TEST_CASE_FIXTURE(queue_cluster, "a pipeline of a client that has left skips the remaining reads") {
  send_and_leave("STRLEN k", 1'000, "LLEN none\r\nINCR n");
  CHECK(get("n") == "1");
  const auto statistics = call(follower(), "INFO commandstats");
  CHECK(statistics.find("cmdstat_strlen") != std::string::npos);
  CHECK(statistics.find("cmdstat_llen") == std::string::npos);
}

TEST_CASE_FIXTURE(queue_cluster,
                  "a pop that has not reached a leader is withdrawn when nobody waits for it") {
  const auto leader_id = elect(), node = follower();
  REQUIRE(call(leader_id, "RPUSH jobs a b") == ":2\r\n");
  run_for(100ms);
  isolate({node});
  const auto worker = submit(node, "INCR n\r\nBRPOP jobs 0"); // these share an entry
  SUBCASE("the client leaves") { sockets().disconnect(worker); }
  SUBCASE("the client gets an error") { CHECK(await_reply(worker).starts_with("-TIMEOUT")); }
  SUBCASE("the client leaves before the node has a leader to forward to") {
    run_for(2s);
    sockets().disconnect(submit(node, "BRPOP jobs 0"));
    sockets().disconnect(worker);
  }
  SUBCASE("the client leaves unnoticed") {
    internals().at(node).stall(node_thread::clients);
    sockets().disconnect(worker);
    run_for(2s);
    heal();
  }
  run_for(1s);
  heal();
  run_for(3s);
  resume(node);
  CHECK(call(node, "LLEN jobs") == ":2\r\n");
  CHECK(get("n") == "1");
}

TEST_CASE_FIXTURE(queue_cluster, "a node that is cut off closes the connections that use data") {
  auto node = follower();
  SUBCASE("a follower") {}
  SUBCASE("the leader") { node = elect(); }
  const auto blocked = submit(node, "BLPOP jobs 0"), subscriber = submit(node, "SUBSCRIBE news");
  const auto reader = submit(node, "READONLY\r\nGET k"), writer = submit(node, "SET k w");
  const auto monitoring = submit(node, "PING\r\nINFO\r\nTROUPE MEMBERS\r\nCONFIG GET maxmemory");
  run_for(1s);
  for (const auto client : {subscriber, reader, writer, monitoring})
    CHECK_FALSE(read(client).empty());
  isolate({node});
  run_for(9s);
  for (const auto client : {blocked, subscriber, reader, writer})
    CHECK(is_connected(client));
  send(writer, "SET k x\r\n");
  run_for(6s);
  CHECK(read(blocked) == "");
  CHECK(read(writer).starts_with("-CLUSTERDOWN"));
  for (const auto client : {blocked, subscriber, reader, writer})
    CHECK_FALSE(is_connected(client));
  CHECK(warnings.find("this node has lost contact with a leader") != std::string::npos);

  const auto newcomer = submit(node, "GET k");
  CHECK(await_reply(newcomer).starts_with("-CLUSTERDOWN"));
  run_for(2s);
  CHECK_FALSE(is_connected(newcomer));
  send(monitoring, "INFO stats\r\n");
  CHECK(await_reply(monitoring).find("client_no_leader_disconnections:5") != std::string::npos);

  heal();
  run_for(5s);
  const auto later = submit(node, "GET k");
  run_for(15s);
  CHECK(is_connected(later));
}

TEST_CASE_FIXTURE(queue_cluster, "elections and pauses close no connection") {
  std::vector<client_id> clients;
  for (const auto node : ids())
    clients.push_back(submit(node, "BLPOP jobs 0"));
  for (int round = 0; round < 12; ++round) {
    const auto old_leader = elect();
    pause(old_leader);
    run_for(round == 0 ? 30s : 3s);
    resume(old_leader);
    run_for(1s);
  }
  for (const auto client : clients)
    CHECK(is_connected(client));
}

TEST_SUITE_END();

} // namespace troupe::test::departed_clients_test
