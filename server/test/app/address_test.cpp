// End-to-end tests of advertised addresses.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

#include <fstream>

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

TEST_CASE("addresses: a node advertises its bound address, and a name replaces it after a restart") {
  server_process first, second;
  first.start({"--name", "alpha", "--bind", "127.0.0.3,127.0.0.1"});
  second.start({"--name", "beta", "--bind", "127.0.0.4", "--join", join_address(first)});
  await_listed(first, fmt::format("alpha  127.0.0.3:{}  ", first.peer_port()));
  await_listed(first, fmt::format("beta  127.0.0.4:{}  learner", second.peer_port()));
  second.kill();
  // It may not have stored alpha's address yet, so it stays reachable at its old one.
  second.start({"--name", "beta", "--bind", "127.0.0.1,127.0.0.4", "--advertise-peer", "localhost",
                "--peer-port", std::to_string(second.peer_port())});
  await_listed(second, fmt::format("beta  localhost:{}  ", second.peer_port()));
  CHECK(redis_client(second.port()).call("INCR n") == ":1");
}

TEST_CASE("addresses: every node gives clients the advertised addresses") {
  server_process first, second;
  first.start({"--name", "alpha", "--topology", "cluster", "--advertise", "alpha.example.com:7001",
               "--advertise-peer", "localhost"});
  second.start({"--name", "beta", "--topology", "cluster", "--advertise", "[2001:db8::2]:7002", "--http-port",
                "0", "--advertise-http-port", "8002", "--join", join_address(first)});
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
  first.start({"--name", "alpha"});
  second.start({"--name", "beta", "--join", join_address(first)});
  await_listed(first, "beta  ");
  second.kill();
  const auto old_member = fmt::format("beta  127.0.0.1:{}  ", second.peer_port());
  const temp_directory directory;
  for (const auto& [address, reason] :
       {std::pair<std::string, std::string>("127.0.0.9:1", "refused"),
        {fmt::format("127.0.0.1:{}", first.peer_port()), "another node, alpha, answers there"}}) {
    const auto result =
        run_server_command(fmt::format("--port 0 --name beta --data {} --join {} --advertise-peer {}",
                                       directory / "data", join_address(first), address));
    INFO(result.output);
    CHECK(result.status == 2);
    CHECK(result.contains("alpha cannot connect back to the peer address " + address));
    CHECK(result.contains(reason));
    CHECK_FALSE(std::filesystem::exists(directory / "data"));
  }
  REQUIRE(members(first).size() == 2);
  CHECK(members(first).back().starts_with(old_member));
}

TEST_CASE("addresses: a node with --initial-cluster waits until the cluster can connect back") {
  server_process first, second;
  first.start({"--name", "alpha"});
  second.reopen({"--name", "beta", "--advertise-peer", "127.0.0.9:1", "--initial-cluster",
                 fmt::format("alpha=127.0.0.1:{}", first.peer_port())});
  second.await_log("alpha cannot connect back to the peer address 127.0.0.9:1");
  CHECK(members(first).size() == 1);
}

TEST_CASE("addresses: a node that has moved asks --join for its peers with the reloaded password") {
  const temp_directory home;
  const auto password_file = home / "password";
  std::ofstream(password_file) << "old\n";
  server_process first, second;
  first.start({"--name", "alpha"});
  second.start({"--name", "beta", "--join", join_address(first)});
  await_listed(second, "beta  ");
  second.kill();
  REQUIRE(redis_client(first.port()).call("CONFIG SET requirepass new") == "+OK");
  first.kill();
  first.start({"--name", "alpha"});
  second.start({"--name", "beta", "--join", join_address(first), "--password-file", password_file});
  second.await_log("cannot find the peers through --join");
  std::ofstream(password_file) << "new\n";
  second.signal(SIGHUP);
  await([&] {
    redis_client client(second.port());
    return client.call("AUTH new") == "+OK" && client.call("SET key 1") == "+OK";
  });
}

TEST_CASE("addresses: an unusable address is rejected at startup") {
  for (const auto& [arguments, error] : {std::pair("--advertise 0.0.0.0", "a wildcard is only for --bind"),
                                         {"--advertise-peer '[0::0]:1'", "a wildcard is only for --bind"},
                                         {"--advertise host:0", "--advertise host:0: expected a host name"},
                                         {"--advertise-peer 10.0.0.1", "requires --peer-certs"},
                                         {"--advertise-http-port 1", "requires --http-port"}}) {
    const auto result = run_server_command(arguments, "timeout 60");
    CHECK_MESSAGE(result.contains(error), result.output);
  }
}

} // namespace troupe::test::address_test
