// The limits on clients that only a real process shows. ../resp/backpressure_test.cpp has the others.

#include "server/test/app/process_cluster.hpp"

namespace troupe::test::process_client_limits {

TEST_CASE("server: under a low ulimit -n, clients get most descriptors, but not those that the node needs") {
  three_node_cluster servers;
  auto &node = servers.nodes[0], &peer = servers.nodes[1];
  node.kill();
  node.start({"--name", "alpha", "--http-port", "0"}, {"/bin/sh", "-c", "ulimit -n 256; exec \"$0\" \"$@\""});
  redis_client admin(node.port());
  await([&] { return admin.call("SET k 1") == "+OK"; });
  CHECK(admin.execute({"CONFIG", "GET", "maxclients"}).ends_with("\r\n190\r\n"));
  std::vector<std::unique_ptr<redis_client>> held;
  int served = 1;
  for (int n = 0; n < 220; ++n)
    served += held.emplace_back(std::make_unique<redis_client>(node.port()))->call("PING") == "+PONG" ? 1 : 0;
  CHECK(served == 190);
  for (const auto port : {node.peer_port(), node.http_port(), node.port()})
    for (int n = 0; n < 100; ++n)
      held.push_back(std::make_unique<redis_client>(port));

  servers.nodes[2].kill();
  peer.kill();
  peer.start({"--name", "beta"});
  await([&] { return admin.call("SET k 2") == "+OK"; }); // needs new connections with that peer
  REQUIRE(admin.call("TROUPE CHECKSUM") == "+OK");       // needs new files
  const auto is_snapshot = [](const auto& file) {
    return file.path().filename().string().starts_with("snapshot-") && !file.path().has_extension();
  };
  await(
      [&] { return std::ranges::any_of(std::filesystem::directory_iterator(node.data_dir()), is_snapshot); });
  CHECK(node.http_get("/livez").find(" 200 OK") != std::string::npos);
  node.signal(SIGTERM);
  CHECK(node.wait() == "exited with status 0");
  for (const auto& line : node.lines)
    CHECK(line.find("Too many open files") == std::string::npos);
}

} // namespace troupe::test::process_client_limits
