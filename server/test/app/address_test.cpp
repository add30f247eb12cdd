// End-to-end tests of advertised addresses.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

namespace troupe::test::address_test {
namespace {

void await_listed(const server_process& node, const std::string& text) {
  await([&] {
    const auto lines = members(node);
    return all_reachable(lines) &&
           std::ranges::any_of(lines, [&](const auto& line) { return line.starts_with(text); });
  });
}

/// The reply, with a space for each line break.
std::string reply_of(std::uint16_t port, const std::string& command) {
  redis_client client(port);
  client.send(command + "\r\nECHO end\r\n");
  std::string text;
  for (auto line = client.read_line(); line != "end"; line = client.read_line()) {
    REQUIRE_FALSE(line.empty());
    text += line.starts_with('$') ? "" : line + ' ';
  }
  return text;
}

} // namespace

TEST_CASE(
    "addresses: an unlisted node advertises its bound address, and a name replaces it after a restart") {
  server_process first, second, third;
  form_cluster({{first, "alpha", {"--bind", "127.0.0.3,127.0.0.1"}, "127.0.0.3"}, {second, "beta"}});
  third.initial_cluster = first.initial_cluster;
  third.start({"--name", "gamma", "--bind", "127.0.0.4"});
  await_listed(first, fmt::format("alpha  127.0.0.3:{}  ", first.peer_port()));
  await_listed(first, fmt::format("gamma  127.0.0.4:{}  ", third.peer_port()));
  await([&] { return voters(first) == 3; });
  third.kill();
  third.start({"--name", "gamma", "--advertise-peer", "localhost"});
  await_listed(third, fmt::format("gamma  localhost:{}  ", third.peer_port()));
}

TEST_CASE("addresses: a node that has moved is ready although its name does not resolve") {
  three_node_cluster servers({"--http-port", "0"});
  server_process &first = servers.nodes[0], &moved = servers.nodes[2];
  moved.kill();
  moved.move();
  const auto address = moved.list_entry("", "gamma.invalid").substr(1);
  moved.start({"--name", "gamma", "--http-port", "0", "--advertise-peer", address});
  await([&] { return moved.http_get("/readyz").ends_with("ok\n"); });
  await_listed(first, "gamma  " + address);
  first.await_log("DNS may be out of date");
  first.kill();
  await([&] { return redis_client(moved.port()).call("SET key 1") == "+OK"; });
}

TEST_CASE("addresses: every node gives clients the advertised addresses") {
  server_process first, second;
  form_cluster(
      {{first, "alpha", {"--topology", "cluster", "--advertise", "alpha.example.com:7001"}, "localhost"},
       {second,
        "beta",
        {"--topology", "cluster", "--advertise", "[2001:db8::2]:7002", "--http-port", "0",
         "--advertise-http-port", "8002"}}});
  for (const auto* const node : {&first, &second})
    for (const auto* const address : {" alpha.example.com :7001 ", " 2001:db8::2 :7002 "})
      await([&] { return reply_of(node->port(), "CLUSTER SLOTS").find(address) != std::string::npos; });
  for (const auto* const node : {&first, &second})
    CHECK(reply_of(node->port(), "CLUSTER NODES").find(fmt::format(":7001@{} ", first.peer_port())) !=
          std::string::npos);
  CHECK(reply_of(second.port(), "ROLE").starts_with("*5 slave alpha.example.com :7001 "));
  for (const auto* const field : {R"("host":"[2001:db8::2]")", R"("http_port":8002)"})
    await([&] { return second.http_get("/live.json").find(field) != std::string::npos; });
}

TEST_CASE("addresses: a join that the cluster cannot connect back to changes nothing") {
  server_process first, second;
  form_cluster({{first, "alpha"}, {second, "beta"}});
  await_listed(first, "beta  ");
  second.kill();
  const auto old_member = fmt::format("beta  127.0.0.1:{}  ", second.peer_port());
  std::filesystem::remove_all(second.data_dir());
  for (const auto& [address, reason] :
       {std::pair<std::string, std::string>("127.0.0.9:1", "refused"),
        {fmt::format("127.0.0.1:{}", first.peer_port()), "another node, alpha, answers there"}}) {
    second.start({"--name", "beta", "--advertise-peer", address});
    second.await_log("alpha cannot connect back to the peer address " + address);
    second.await_log(reason);
    second.kill();
  }
  REQUIRE(members(first).size() == 2);
  CHECK(members(first).back().starts_with(old_member));
}

TEST_CASE("addresses: host names and the choices of options may have capitals") {
  server_process first, second;
  form_cluster({{first, "alpha", {"--log-level", "INFO", "--topology", "Cluster"}, "LOCALHOST"},
                {second, "beta", {"--loglevel", "NOTICE", "--topology", "CLUSTER"}, "Localhost"}});
  await_listed(first, fmt::format("beta  Localhost:{}  ", second.peer_port()));
  CHECK(reply_of(first.port(), "CLUSTER SLOTS").find(":16383") != std::string::npos);
}

TEST_CASE("addresses: an unusable address is rejected at startup") {
  for (const auto& [arguments, error] :
       {std::pair("--advertise 0.0.0.0", "a wildcard is only for --bind"),
        {"--advertise-peer '[0::0]:1'", "a wildcard is only for --bind"},
        {"--advertise host:0", "--advertise host:0: expected a host name"},
        {"--data d --initial-cluster a=a:1,b=b:1 --advertise-peer 10.0.0.1", "requires --peer-certs"},
        {"--data d --initial-cluster a=localhost:1,b=LOCALHOST:1", "lists localhost:1 twice"},
        {"--advertise-http-port 1", "requires --http-port"}}) {
    const auto result = run_server_command(arguments, "timeout 60");
    CHECK_MESSAGE(result.contains(error), result.output);
  }
}

} // namespace troupe::test::address_test
