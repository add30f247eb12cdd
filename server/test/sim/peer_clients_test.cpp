// Subscriber counts and client lists across nodes.

#include "server/test/sim/server_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test {

namespace {

using namespace std::chrono_literals;

class spread_clients : public server_fixture {
 public:
  explicit spread_clients(const testkit::server_settings& settings = {})
      : server_fixture({.server = settings}) {
    elect();
    run_for(1s);
  }

  /// Returns once the confirmation has arrived.
  client_id subscribe(replica_id node, const std::string& command = "SUBSCRIBE c") {
    const auto client = submit(node, command);
    REQUIRE(await_reply(client, 4s).starts_with("*3\r\n"));
    return client;
  }
  std::int64_t subscribers(replica_id node, const std::string& channel = "c") {
    const auto reply = call(node, "PUBSUB NUMSUB " + channel, 2s);
    return std::stoll(reply.substr(reply.rfind(':') + 1));
  }
  bool is_listed(replica_id node, client_id client) {
    const auto reply = call(node, "CLIENT LIST", 2s);
    REQUIRE(reply.starts_with('$'));
    return reply.find(fmt::format("\nid={} ", client)) != std::string::npos;
  }
};

} // namespace

TEST_CASE_FIXTURE(spread_clients, "peers: a confirmed subscription counts on every node at once") {
  network().set_quality({.delay = 20ms, .jitter = {}});
  const auto first = subscribe(node_a);
  CHECK(subscribers(node_b) == 1);
  subscribe(node_c, "PSUBSCRIBE c*");
  subscribe(node_a, "PSUBSCRIBE c*");
  subscribe(node_c, "SSUBSCRIBE s");
  for (const auto& [command, reply] :
       std::map<std::string, std::string>{{"PUBSUB NUMPAT", ":1\r\n"},
                                          {"PUBSUB CHANNELS", "*1\r\n$1\r\nc\r\n"},
                                          {"PUBSUB SHARDCHANNELS", "*1\r\n$1\r\ns\r\n"},
                                          {"PUBLISH c m", ":3\r\n"},
                                          {"SPUBLISH s m", ":1\r\n"}})
    CHECK(call(node_b, command) == reply);
  CHECK(await_reply(first).ends_with("$1\r\nm\r\n"));
  const auto transaction = submit(node_b, "MULTI\r\nPUBLISH cc m\r\nSPUBLISH s m\r\nEXEC");
  run_for(1s);
  CHECK(read(transaction).ends_with("*2\r\n:2\r\n:1\r\n"));
  CHECK(call(node_b, "INFO clients").find("pubsub_clients:4\r\n") != std::string::npos);
  send(first, "UNSUBSCRIBE\r\n");
  await_reply(first);
  CHECK(subscribers(node_b) == 0);
}

TEST_CASE_FIXTURE(spread_clients, "peers: a subscription on a lagging node starts and ends in log order") {
  const auto leader_id = elect(), lagging = follower();
  const auto leaving = subscribe(lagging);
  network().set_quality(leader_id, lagging, testkit::link_quality{.delay = 200ms, .jitter = {}});
  CHECK(call(leader_id, "PUBLISH c m") == ":1\r\n");
  const auto joining = submit(lagging, "SUBSCRIBE c");
  send(leaving, "UNSUBSCRIBE\r\n");
  run_for(2s);
  CHECK(read(leaving).starts_with("*3\r\n$7\r\nmessage\r\n"));
  CHECK(read(joining) == "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
}

TEST_CASE_FIXTURE(spread_clients, "peers: the clients of a partitioned node drop out, and return with it") {
  const auto lost = follower(), other = elect();
  const auto client = subscribe(lost);
  const auto leaving = subscribe(lost, "SUBSCRIBE d");
  isolate({lost});
  subscribe(other);
  send(leaving, "UNSUBSCRIBE\r\n");
  CHECK(!is_listed(other, client));
  run_for(3s);
  CHECK(subscribers(other) == 1);
  CHECK(subscribers(lost) == 1);
  heal(); // before the node closes the connections of its subscribers
  run_for(5s);
  CHECK(subscribers(other) == 2);
  CHECK(subscribers(other, "d") == 0);
  CHECK(subscribers(lost) == 2);
  CHECK(is_listed(other, client));
}

TEST_CASE_FIXTURE(spread_clients, "peers: a partitioned node refuses a new subscriber") {
  const auto lost = follower();
  isolate({lost});
  const auto refused = submit(lost, "SUBSCRIBE c");
  run_for(3s);
  CHECK(subscribers(lost) == 0);
  CHECK(await_reply(refused).starts_with("-CLUSTERDOWN"));
  CHECK_FALSE(sockets().is_connected(refused));
}

TEST_CASE_FIXTURE(spread_clients, "peers: a restarted node has lost its clients, and counts the others'") {
  const auto restarted = follower(), other = elect();
  subscribe(restarted);
  subscribe(other, "SUBSCRIBE d");
  crash(restarted);
  start(restarted);
  run_for(50ms);
  CHECK(subscribers(restarted, "d") == 1);
  CHECK(subscribers(other) == 0);
}

TEST_CASE_FIXTURE(spread_clients, "peers: counts that need several updates survive a connection reset") {
  const std::string prefix(10'000, 'c');
  std::string command = "*61\r\n$9\r\nSUBSCRIBE\r\n";
  for (int n = 10; n < 70; ++n)
    command += fmt::format("${}\r\n{}{}\r\n", prefix.size() + 2, prefix, n);
  subscribe(node_a, command);
  CHECK(subscribers(node_b, prefix + "69") == 1);
  reset_peer_connections(node_a);
  run_for(2s);
  CHECK(call(node_b, "INFO stats").find("pubsub_channels:60\r\n") != std::string::npos);
}

TEST_CASE_FIXTURE(spread_clients, "peers: CLIENT LIST, UNBLOCK and KILL reach the clients of other nodes") {
  const auto blocked = submit(node_a, "BLPOP q 0"), listener = subscribe(node_c);
  run_for(3s);
  const auto young = subscribe(node_a);
  CHECK(call(node_b, "CLIENT LIST TYPE pubsub").find(fmt::format("id={} ", blocked)) == std::string::npos);
  CHECK(call(node_b, fmt::format("CLIENT LIST ID {}", blocked)).find(" flags=b ") != std::string::npos);
  CHECK(call(node_b, fmt::format("CLIENT UNBLOCK {} ERROR", blocked)) == ":1\r\n");
  CHECK(await_reply(blocked).starts_with("-UNBLOCKED"));
  CHECK(call(node_b, "CLIENT KILL TYPE pubsub USER default MAXAGE 2") == ":1\r\n");
  CHECK(!sockets().is_connected(listener));
  CHECK(subscribers(node_b) == 1);
  for (const std::string between : {"ECHO x", "INCR n"}) { // without and with the store
    const auto victim = connect(node_c);
    const auto killer =
        submit(node_b, fmt::format("MULTI\r\nCLIENT KILL ID {0}\r\n{1}\r\nCLIENT KILL ID {0}\r\nEXEC\r\nPING",
                                   victim, between));
    run_for(1s);
    CHECK(read(killer).ends_with(
        fmt::format("*3\r\n:1\r\n{}\r\n:0\r\n+PONG\r\n", between == "ECHO x" ? "$1\r\nx" : ":1")));
  }
  CHECK(sockets().is_connected(young));
}

TEST_CASE_FIXTURE(spread_clients, "peers: CLIENT PAUSE and UNPAUSE apply to all nodes") {
  CHECK(call(node_a, "CLIENT PAUSE 60000 WRITE") == "+OK\r\n");
  const auto writer = submit(node_b, "SET k v");
  CHECK(await_reply(writer, 2s).empty());
  CHECK(call(node_c, "CLIENT UNPAUSE") == "+OK\r\n");
  CHECK(await_reply(writer, 1s) == "+OK\r\n");
}

TEST_CASE("peers: a script that publishes until nobody receives sees the subscribers of every node") {
  const std::string until_unheard = "EVAL \"local n = 0 while redis.call(ARGV[1], 'c' .. n, 'm') > 0 do "
                                    "n = n + 1 end return n\" 0 ";
  for (const auto shape : {resp::topology::standalone, resp::topology::cluster}) {
    spread_clients nodes({.topology = shape});
    nodes.network().set_quality({.delay = 20ms, .jitter = {}});
    const auto first = nodes.subscribe(node_a, "SUBSCRIBE c0");
    nodes.subscribe(node_b, "PSUBSCRIBE c[12]");
    nodes.subscribe(node_c, "SUBSCRIBE c3");
    nodes.subscribe(nodes.follower(), "SSUBSCRIBE c0");
    for (const auto node : nodes.ids()) {
      CHECK(nodes.call(node, until_unheard + "publish") == ":4\r\n");
      CHECK(nodes.call(node, until_unheard + "spublish") == ":1\r\n");
    }
    nodes.run_for(100ms);
    nodes.read(first);
    nodes.send(first, "UNSUBSCRIBE\r\n");
    nodes.await_reply(first);
    for (const auto node : nodes.ids())
      CHECK(nodes.call(node, until_unheard + "publish") == ":0\r\n");
  }
}

TEST_CASE("peers: in the cluster topology, each node reports only its own clients") {
  spread_clients nodes({.topology = resp::topology::cluster});
  const auto client = nodes.subscribe(node_a);
  CHECK(nodes.subscribers(node_a) == 1);
  CHECK(nodes.subscribers(node_b) == 0);
  CHECK(!nodes.is_listed(node_b, client));
  CHECK(nodes.call(node_b, "PUBLISH c m") == ":0\r\n");
  CHECK(nodes.await_reply(client).ends_with("$1\r\nm\r\n"));
}

TEST_CASE("peers: in the sentinel topology, a failover closes connections without doubling an INCR") {
  spread_clients nodes({.topology = resp::topology::sentinel});
  const auto old_leader = nodes.elect();
  std::map<replica_id, client_id> clients;
  for (const auto node : nodes.followers())
    clients[node] = nodes.connect(node);
  std::ptrdiff_t replies = 0;
  for (int round = 0; round < 400; ++round) {
    if (round == 20)
      nodes.crash(old_leader);
    for (const auto& [node, client] : clients)
      nodes.send(client, "INCR n\r\n");
    nodes.run_for(10ms);
    for (const auto& [node, client] : clients)
      replies += std::ranges::count(nodes.read(client), ':');
  }
  nodes.run_for(1s);
  const auto new_leader = nodes.elect();
  for (const auto& [node, client] : clients) {
    replies += std::ranges::count(nodes.read(client), ':');
    CHECK(nodes.sockets().is_connected(client) == (node != new_leader));
  }
  CHECK(nodes.call(new_leader, "INCRBY n 0") == fmt::format(":{}\r\n", replies));
}

TEST_CASE("peers: client ids differ between nodes and restarts, and fit in a double") {
  const std::chrono::seconds started(1'800'000'000);
  resp::client_id_generator first(node_a), other(node_b), restarted(node_a);
  std::set<client_id> ids;
  for (int n = 0; n < 1'000; ++n)
    ids.insert({first.next(started), other.next(started), restarted.next(started + 1s)});
  CHECK(ids.size() == 3'000);
  CHECK(*ids.rbegin() < client_id{1} << 53);
}

} // namespace troupe::test
