// End-to-end tests of a cluster of server processes.

#include "server/peer/frames.hpp"
#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

#include <fmt/format.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <list>
#include <regex>
#include <thread>

namespace troupe::test::app_cluster_test {

namespace {

/// A fresh CA with certificates for alpha and 127.0.0.1.
class certificates {
 public:
  certificates() {
    REQUIRE(
        std::system(fmt::format("'{}' certificates {} alpha 127.0.0.1 > /dev/null", TROUPE_ADMIN, directory())
                        .c_str()) == 0);
  }

  const std::string& directory() const { return directory_.path(); }
  std::vector<std::string> client_tls_args() const {
    return {"--tls-cert", directory_ / "127.0.0.1.pem", "--tls-key", directory_ / "127.0.0.1.key"};
  }

 private:
  temp_directory directory_;
};

/// With the nodes' current addresses.
std::string list_of(const three_node_cluster& servers) {
  std::string list;
  for (std::size_t n = 0; n < 3; ++n)
    list += (n == 0 ? "" : ",") + servers.nodes.at(n).list_entry(servers.names.at(n));
  return list;
}

} // namespace

TEST_CASE("cluster: a leader crash only delays the followers' clients, and each INCR applies once") {
  three_node_cluster servers;
  server_process &leader = servers.nodes[0], &follower = servers.nodes[1], &other = servers.nodes[2];
  std::atomic<bool> running{true};
  std::array<std::atomic<long>, 2> acknowledged{};
  std::vector<std::jthread> clients;
  for (auto* node : {&follower, &other})
    clients.emplace_back([&, port = node->port(), &n = acknowledged[node == &follower ? 0 : 1]] {
      redis_client client(port);
      while (running) {
        REQUIRE(client.call("INCR n").starts_with(':'));
        ++n;
      }
    });
  const auto await_replies = [&] {
    for (const auto& count : acknowledged)
      await([&count, target = count + 20] { return count >= target; });
  };
  await_replies();
  leader.kill();
  const auto seen = redis_client(follower.port()).call("INCR n"); // waits for the next leader
  CHECK(seen.starts_with(':'));
  await_replies();
  running = false;
  clients.clear();
  const auto total = std::to_string(acknowledged[0] + acknowledged[1] + 1);
  CHECK(redis_client(other.port()).get("n") == total);
  leader.start({"--name", "alpha"});
  CHECK(redis_client(leader.port()).get("n") == total);
}

TEST_CASE("cluster: a wiped node rejoins under its name, and a removed node exits") {
  three_node_cluster servers;
  server_process &first = servers.nodes[0], &second = servers.nodes[1], &third = servers.nodes[2];
  redis_client(first.port()).call("SET a 1");
  third.kill();
  std::filesystem::remove_all(third.data_dir());
  third.start({"--name", "gamma"});
  third.await_serving();
  await([&] { return voters(first) == 3; });
  CHECK(members(first).size() == 3);
  CHECK(redis_client(third.port()).call("TROUPE CHECKSUM") == "+OK");
  await([&] {
    const auto lines = members(first);
    return std::all_of(lines.begin(), lines.end(),
                       [](const auto& line) { return line.find("checksum ok") != line.npos; });
  });
  CHECK(redis_client(third.port()).get("a") == "1");
  CHECK(redis_client(first.port()).call("TROUPE REMOVE gamma") == "+OK");
  CHECK(third.wait() == "exited with status 70");
  CHECK(third.lines.back().find("removed") != std::string::npos);
  await([&] { return voters(first) == 2; });
  CHECK(redis_client(second.port()).get("a") == "1");
}

TEST_CASE("cluster: with --rejoin-after-removal, a removed node stays out until its next start") {
  three_node_cluster servers({"--rejoin-after-removal", "--http-port", "0"});
  server_process &first = servers.nodes[0], &third = servers.nodes[2];
  const auto is_ready = [&] { return third.http_get("/readyz").ends_with("\r\nok\n"); };
  REQUIRE(redis_client(first.port()).call("SET a 1") == "+OK");
  await(is_ready);

  SUBCASE("it is running") {
    REQUIRE(redis_client(first.port()).call("TROUPE REMOVE gamma") == "+OK");
    third.await_log("waits to be stopped");
    CHECK(third.http_get("/readyz").ends_with("the node was removed from its cluster\n"));
    CHECK(third.http_get("/livez").ends_with("\r\nok\n"));
    CHECK(members(first).size() == 2);
    third.signal(SIGTERM);
    CHECK(third.wait() == "exited with status 0");
  }
  SUBCASE("it is stopped") {
    third.kill();
    REQUIRE(redis_client(first.port()).call("TROUPE REMOVE gamma") == "+OK");
  }
  SUBCASE("it is damaged") {
    third.kill();
    std::filesystem::remove(third.data_dir() + "/identity");
    REQUIRE(redis_client(first.port()).call("TROUPE REMOVE gamma") == "+OK");
  }
  await([&] { return voters(first) == 2; });
  REQUIRE(redis_client(first.port()).call("SET b 2") == "+OK");

  third.start({"--name", "gamma", "--rejoin-after-removal", "--http-port", "0"});
  third.await_log("joins it as a new member");
  await([&] { return voters(first) == 3; });
  await(is_ready);
  CHECK(redis_client(third.port()).get("b") == "2");
  CHECK(std::filesystem::exists(third.data_dir() + ".removed/peers"));
}

TEST_CASE("cluster: a running node's name cannot be reused, and a node with data joins no other cluster") {
  server_process first, second, other, third;
  form_cluster({{first, "alpha"}, {second, "beta"}});
  other.initial_cluster = first.initial_cluster;
  other.start({"--name", "alpha", "--advertise-peer", "127.0.0.1"});
  other.await_log("a node named alpha is already running");
  third.start({"--name", "alone"});
  redis_client(third.port()).call("SET a 1");
  third.kill();
  third.initial_cluster = first.initial_cluster + ',' + third.list_entry("alone");
  third.start({"--name", "alone"}); // stays in its own cluster
  CHECK(redis_client(third.port()).get("a") == "1");
  CHECK(redis_client(third.port()).call("SET a 2").starts_with("-CLUSTERDOWN"));
  CHECK(members(first).size() == 2);
}

TEST_CASE("cluster: peers with a certificate from another CA are rejected") {
  const temp_directory home;
  const auto certificates = home / "ours";
  for (const auto* directory : {"/ours", "/theirs"})
    REQUIRE(std::system(fmt::format("'{}' certificates {}{} alpha beta gamma delta > {}/log", TROUPE_ADMIN,
                                    home.path(), directory, home.path())
                            .c_str()) == 0);
  three_node_cluster servers({"--peer-certs", certificates});
  CHECK(redis_client(servers.nodes[1].port()).call("SET a 1") == "+OK");
  CHECK(redis_client(servers.nodes[2].port()).get("a") == "1");
  server_process untrusted;
  untrusted.initial_cluster = servers.nodes[0].initial_cluster;
  untrusted.start({"--name", "delta", "--peer-certs", home / "theirs"});
  untrusted.await_log("TLS handshake failed");
  servers.nodes[0].await_log("failed: the other end has refused this node");
  CHECK(members(servers.nodes[0]).size() == 3);
  CHECK(redis_client(servers.nodes[1].port()).call("INCR a") == ":2");
}

TEST_CASE("cluster: a node of another cluster at a dead member's address is harmless") {
  three_node_cluster servers;
  server_process &first = servers.nodes[0], &second = servers.nodes[1], &third = servers.nodes[2];
  REQUIRE(redis_client(second.port()).call("SET a 1") == "+OK");
  first.kill();
  std::filesystem::remove_all(first.data_dir());
  const auto list = std::exchange(first.initial_cluster, {});
  first.start({"--name", "alpha"}); // a lone node, and so another cluster
  first.kill();
  first.initial_cluster = list;
  first.start({"--name", "alpha"});
  REQUIRE(first.port() != 0);
  first.await_log("cluster name mismatch");
  CHECK(redis_client(first.port()).call("INCR a").starts_with("-CLUSTERDOWN"));
  CHECK(redis_client(second.port()).call("INCR a") == ":2");
  CHECK(redis_client(third.port()).get("a") == "2");
}

TEST_CASE("cluster: idle connections to the peer port do not lock out peers") {
  server_process server;
  start_without_peers(server);
  std::list<redis_client> idle;
  for (int n = 0; n < 100; ++n)
    idle.emplace_back(server.peer_port());
  std::string handshake;
  troupe::peer::append_frame(
      handshake,
      troupe::peer::introduction{{troupe::peer::peer_protocol_version, "ours\r\n", {7}, "beta", 1}});
  redis_client other(server.peer_port());
  other.send(handshake);
  CHECK(other.read_line().find("got ours") != std::string::npos); // the handshake was processed
}

TEST_CASE("cluster: stalled TLS handshakes are evicted before file descriptors run out") {
  const certificates trusted_certs;
  auto args = trusted_certs.client_tls_args();
  args.insert(args.end(), {"--peer-certs", trusted_certs.directory()});
  server_process server;
  start_without_peers(server, args, {"/bin/sh", "-c", "ulimit -n 400; exec \"$0\" \"$@\""});
  for (const auto port : {server.peer_port(), server.port()}) {
    REQUIRE(port != 0);
    std::vector<std::unique_ptr<redis_client>> idle;
    for (int n = 0; n < 500; ++n)
      idle.push_back(std::make_unique<redis_client>(port));
    std::atomic<bool> evicted{false};
    std::jthread connector([&] { // an accept would fail if descriptors ran out
      while (!evicted)
        try_to_connect(server.port());
    });
    CHECK(idle.front()->read_line().empty());
    evicted = true;
  }
  server.signal(SIGTERM);
  CHECK(server.wait() == "exited with status 0");
  for (const auto& line : server.lines)
    CHECK(line.find("cannot accept") == std::string::npos);
}

TEST_CASE("cluster: a backup of a running node starts a new cluster that others can join") {
  const temp_directory home;
  const auto back_up = [&](const server_process& from, const std::string& to) {
    return std::system(
        fmt::format("'{}' backup {} {} > {}/log 2>&1", TROUPE_ADMIN, from.data_dir(), to, home.path())
            .c_str());
  };
  three_node_cluster servers;
  server_process &first = servers.nodes[0], &second = servers.nodes[1], &third = servers.nodes[2];
  for (int n = 1; n <= 100; ++n)
    redis_client(first.port()).call(fmt::format("SET k{} {}", n, n));
  server_process restored, joiner;
  REQUIRE(back_up(second, restored.data_dir()) == 0);
  CHECK(back_up(second, restored.data_dir()) != 0); // the target is not empty
  restore_in_place(restored);
  first.kill();
  second.kill();
  redis_client(third.port()).call("SET k1 other"); // no quorum
  restored.start({"--name", "beta"});
  CHECK(redis_client(restored.port()).get("k100") == "100");
  REQUIRE(members(restored).size() == 1);
  CHECK(redis_client(restored.port()).call("SET k1 new") == "+OK");
  restored.kill();
  form_cluster({{restored, "beta"}, {joiner, "delta"}});
  await([&] { return members(joiner).size() == 2; });
  CHECK(redis_client(joiner.port()).get("k1") == "new");
}

TEST_CASE("cluster: a rolling restart causes no errors and no lost or duplicate writes") {
  three_node_cluster servers;
  std::atomic<bool> running{true};
  std::array<std::atomic<std::uint16_t>, 3> ports;
  for (std::size_t n = 0; n < 3; ++n)
    ports[n] = servers.nodes[n].port();
  std::atomic<long> acknowledged{0};
  std::vector<std::jthread> clients;
  for (std::size_t n = 0; n < 4; ++n)
    clients.emplace_back([&, at = n]() mutable {
      while (running) {
        auto connection = try_to_connect(ports[at++ % ports.size()]);
        // A draining node does not execute new commands, so they are safe to resend.
        for (std::string reply = "+"; connection && running && !reply.empty();) {
          reply = connection->call("INCR n");
          CHECK_FALSE(reply.starts_with('-'));
          acknowledged += reply.empty() ? 0 : 1;
        }
      }
    });
  for (std::size_t n = 0; n < 3; ++n) {
    auto& node = servers.nodes[n];
    node.signal(SIGTERM);
    CHECK(node.wait() == "exited with status 0");
    node.move();
    node.initial_cluster = list_of(servers);
    node.start({"--name", servers.names[n]});
    ports[n] = node.port();
    const auto has_rejoined = [&, address = fmt::format(":{}  voter", node.peer_port())](const auto& other) {
      const auto lines = members(other);
      const auto& listing = lines.at(n);
      return listing.find(address) != listing.npos && listing.find("unreachable") == listing.npos;
    };
    await([&] { return std::all_of(servers.nodes.begin(), servers.nodes.end(), has_rejoined); });
  }
  running = false;
  clients.clear();
  CHECK(acknowledged > 100);
  CHECK(redis_client(servers.nodes[0].port()).get("n") == std::to_string(acknowledged));
}
TEST_CASE("cluster: nodes find each other through the list after all addresses change") {
  three_node_cluster servers;
  redis_client(servers.nodes[0].port()).call("SET a 1");
  for (auto& node : servers.nodes) {
    node.kill();
    node.move();
  }
  for (std::size_t n = 0; n < 3; ++n) {
    servers.nodes[n].initial_cluster = list_of(servers);
    servers.nodes[n].start({"--name", servers.names[n]});
  }
  await([&] { return redis_client(servers.nodes[2].port()).call("EXISTS a").starts_with(':'); });
  CHECK(redis_client(servers.nodes[2].port()).get("a") == "1");
  // Every node learns every new address, including the leader's.
  for (const auto& node : servers.nodes)
    for (std::size_t n = 0; n < 3; ++n)
      await([&, address = fmt::format("  127.0.0.1:{}  ", servers.nodes[n].peer_port())] {
        return members(node).at(n).find(address) != std::string::npos;
      });
}

TEST_CASE("cluster: metrics report peer reachability and write latency") {
  three_node_cluster servers({"--http-port", "0"});
  server_process &follower = servers.nodes[1], &other = servers.nodes[2];
  const auto has_metric = [](const server_process& node, const std::string& line) {
    return node.http_get("/metrics").find('\n' + line + '\n') != std::string::npos;
  };
  redis_client(follower.port()).call("SET a 1");
  await([&] { return has_metric(follower, "troupe_commands_total{command=\"set\"} 1"); });
  CHECK_FALSE(has_metric(follower, "troupe_write_duration_seconds_count 0"));
  CHECK(has_metric(follower, "troupe_is_leader{node=\"alpha\"} 1"));
  for (const auto* name : servers.names)
    await([&] { return has_metric(follower, fmt::format("troupe_peer_up{{node=\"{}\"}} 1", name)); });
  await([&] { return !has_metric(follower, "troupe_peer_round_trip_seconds{node=\"gamma\"} 0"); });
  other.kill();
  await([&] { return has_metric(follower, "troupe_peer_up{node=\"gamma\"} 0"); });
  CHECK(has_metric(follower, "troupe_peer_up{node=\"alpha\"} 1"));
}

TEST_CASE("cluster: the dashboard lists cluster events in order") {
  three_node_cluster servers({"--http-port", "0"});
  server_process &leader = servers.nodes[0], &follower = servers.nodes[1];
  await([&] { return follower.http_get("/live.json").find("\"roles\":\"LL") != std::string::npos; });
  leader.kill();
  redis_client(follower.port()).call("SET a 1"); // waits for the next leader
  const auto position = [&](const std::string& text) { return follower.http_get("/live.json").find(text); };
  await([&] { return position("\"alpha is unreachable\"") != std::string::npos; });
  await([&] { return position(" became leader at term ") != std::string::npos; });
  leader.start({"--name", "alpha", "--http-port", "0"});
  await([&] { return position("\"alpha is reachable again\"") != std::string::npos; });
  CHECK(position("\"alpha is reachable again\"") <
        position("\"alpha is unreachable\"")); // the newest comes first
  CHECK(redis_client(follower.port()).call("TROUPE REMOVE gamma") == "+OK");
  await([&] { return position("\"gamma was removed\"") != std::string::npos; });
  CHECK(follower.http_get("/").find("<title>Troupe</title>") != std::string::npos);
}

TEST_CASE("cluster: TROUPE TRACE writes one file per node, and the files merge into a valid trace") {
  three_node_cluster servers;
  server_process &leader = servers.nodes[0], &follower = servers.nodes[1], &other = servers.nodes[2];
  std::atomic<bool> running{true};
  std::jthread client([&] {
    for (redis_client writer(other.port()); running;)
      REQUIRE(writer.call("INCR n").starts_with(':'));
  });
  await([&] { return all_reachable(members(follower)); });
  redis_client admin(follower.port());
  admin.send("TROUPE TRACE 1\r\n");
  await([&] { return std::filesystem::exists(leader.data_dir() + "/trace-0001.jsonl"); });
  CHECK(redis_client(leader.port()).call("TROUPE TRACE 1") == "*3"); // reports a trace in progress
  CHECK(admin.read_line() == "*3");
  std::string files;
  for (std::size_t n = 0; n < 3; ++n) {
    admin.read_line();
    const auto path = fmt::format("{}/trace-000{}.jsonl", servers.nodes.at(n).data_dir(), n + 1);
    CHECK(admin.read_line() == fmt::format("{}  {}", servers.names.at(n), path));
    files += ' ' + path;
    CHECK(run_shell_command("grep -F '\"event\":\"name\"' " + path)
              .contains(R"("replica":"0002","text":"beta")"));
  }
  running = false;
  client.join();
  const auto check_args = files + " > " + follower.data_dir() + ".report";
  const auto status = std::system(("'" TROUPE_SERVER_TOOLS "' trace" + check_args).c_str());
  std::ifstream report(follower.data_dir() + ".report");
  const std::string text{std::istreambuf_iterator<char>(report), {}};
  CHECK_MESSAGE(text.find("no Raft invariant violated") != text.npos, text);
  CHECK(WEXITSTATUS(status) == 2); // inconclusive: the initial state is unknown
  follower.signal(SIGTERM);
  CHECK(follower.wait() == "exited with status 0");
  follower.start({"--name", "beta"}); // the trace file does not prevent a restart
  CHECK(redis_client(follower.port()).call("PING") == "+PONG");
}

TEST_CASE("cluster: explain tells a request from an event and from another client's request") {
  server_process node;
  node.start({});
  redis_client tracer(node.port());
  REQUIRE(tracer.call("SET a 1") == "+OK");
  std::jthread clients([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) // each connection numbers its requests from the start
      for (redis_client writer(node.port()); const auto* const command : {"SET a 1", "SET b 1", "SET c 1"})
        CHECK(writer.call(command) == "+OK");
  });
  REQUIRE(tracer.call("TROUPE TRACE 1") == "*1");
  clients = {};
  const auto explain = [&](const std::string& arguments) {
    return run_shell_command(
        fmt::format("'{}' explain {} {}/trace-0001.jsonl", TROUPE_TRACE, arguments, node.data_dir()));
  };
  CHECK(explain("--event 2").output.starts_with("causes of #2:"));
  const auto choice = explain("2").output;
  const auto begin = choice.find("--client ");
  REQUIRE_MESSAGE(begin != choice.npos, choice);
  const auto chosen = explain(choice.substr(begin, choice.find("  ", begin) - begin) + " --verbose 2");
  CHECK(chosen.status == 0);
  CHECK(chosen.output.find("causal path to") == chosen.output.rfind("causal path to"));
  CHECK(chosen.contains("related events:"));
  const auto stats =
      run_shell_command(fmt::format("'{}' stats {}/trace-0001.jsonl", TROUPE_TRACE, node.data_dir())).output;
  std::smatch slowest;
  REQUIRE_MESSAGE(std::regex_search(stats, slowest, std::regex(R"(slowest was (\d+) \((--client .*?)\))")),
                  stats);
  const auto explained = explain(slowest.format("$1 $2"));
  CHECK(explained.status == 0);
  CHECK(explained.contains("its command: SET "));
}

TEST_CASE("cluster: a password reaches no file, and protects a node that restarts without a quorum") {
  three_node_cluster servers;
  auto& follower = servers.nodes[1];
  await([&] { return all_reachable(members(follower)); });
  redis_client tracer(follower.port()), admin(follower.port());
  REQUIRE(tracer.call("DBSIZE").starts_with(':')); // confirms its login
  tracer.send("TROUPE TRACE 1\r\n");
  await([&] { // repeats the commands until the trace has ended
    for (const auto* const valid :
         {"ACL SETUSER app on >hunter2", "CONFIG SET requirepass hunter2", "AUTH hunter2"})
      CHECK(admin.call(valid) == "+OK");
    for (const auto* const invalid : {"ACL SETUSER app hunter2", "HELLO 3 AUTH nobody hunter2"})
      CHECK(admin.call(invalid).starts_with('-'));
    return std::filesystem::exists(follower.data_dir() + "/trace-0002.jsonl");
  });
  CHECK(tracer.read_line() == "*3");
  for (auto& node : servers.nodes) {
    node.kill();
    CHECK(std::system(fmt::format("grep -rq hunter2 {}", node.data_dir()).c_str()) != 0);
  }
  CHECK(std::system(fmt::format("grep -q SETUSER {}/trace-0002.jsonl", follower.data_dir()).c_str()) == 0);
  follower.start({"--name", "beta"});
  redis_client restarted(follower.port());
  CHECK(restarted.call("PING").starts_with("-NOAUTH"));
  CHECK(restarted.call("AUTH hunter2") == "+OK");
  CHECK(restarted.call("TROUPE MEMBERS") == "*3");
}

TEST_CASE("cluster: troupe-server-tools live counts only the writes that WAIT confirms") {
  const three_node_cluster servers;
  const auto run_live = [&](int replicas, bool has_verdict) {
    const auto path = servers.nodes[0].data_dir() + ".report";
    const auto command = fmt::format("'{}' live {} --for 0.5 --wait {} > {}", TROUPE_SERVER_TOOLS,
                                     join_address(servers.nodes[0]), replicas, path);
    CHECK((std::system(command.c_str()) == 0) == has_verdict);
    std::ifstream report(path);
    return std::string{std::istreambuf_iterator<char>(report), {}};
  };
  const std::string none = ": 0 appends and 0 increments acknowledged";
  CHECK(run_live(1, true).find(none) == std::string::npos);
  CHECK(run_live(2, false).find(none) != std::string::npos); // WAIT reports a majority: one replica
}

} // namespace troupe::test::app_cluster_test
