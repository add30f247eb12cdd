// Scripts on a cluster of server processes.

#include "server/test/app/process_cluster.hpp"
#include "server/test/store/lua/hostile_scripts.hpp"

namespace troupe::test::scripts {

namespace {

std::string encode(const std::vector<std::string_view>& args) { return resp::encode_command(args); }

/// Returns the first line of the reply.
std::string call(const server_process& node, const std::vector<std::string_view>& args) {
  redis_client client(node.port());
  client.send(encode(args));
  return client.read_line();
}

void await_equal_checksums(const server_process& node) {
  REQUIRE(call(node, {"TROUPE", "CHECKSUM"}) == "+OK");
  await([&] {
    return std::ranges::all_of(members(node),
                               [](const auto& line) { return line.find("checksum ok") != line.npos; });
  });
}

constexpr std::string_view write_and_loop =
    "redis.call('set','k',1) redis.call('publish','c','lost') while true do pcall(error) end";

} // namespace

TEST_CASE("scripts: nondeterministic values are equal on all nodes, also after a restart") {
  three_node_cluster servers;
  for (const auto& node : servers.nodes)
    CHECK(call(node, {"EVAL",
                      "redis.call('sadd','s',1,2,3,4,5,6,7,8,9) return server.call('rpush','l',math.random(),"
                      "tostring({}),redis.call('time')[2],redis.call('randomkey'),redis.call('spop','s'),"
                      "redis.call('info'))",
                      "0"})
              .starts_with(':'));
  servers.nodes[1].kill(); // replays the log, whereas the checksum below makes the others take a snapshot
  servers.nodes[1].start({"--name", "beta"});
  await_equal_checksums(servers.nodes[1]);
}

TEST_CASE("scripts: KILL through any node aborts a script on the leader, and reverts its writes") {
  three_node_cluster servers;
  const auto& [leader, origin, other] = servers.nodes;
  REQUIRE(call(leader, {"TROUPE", "LIMITS", "max-script-time-ms", "3600000"}) == "+OK");
  for (const auto& node : servers.nodes)
    REQUIRE(call(node, {"CONFIG", "SET", "lua-time-limit", "10"}) == "+OK");
  redis_client subscriber(other.port());
  subscriber.send("SUBSCRIBE c\r\n");
  while (subscriber.read_line() != ":1") {
  }
  for (const auto* const killer : {&leader, &other}) {
    redis_client client(origin.port());
    client.send(encode({"EVAL", write_and_loop, "0"}));
    await([&] { return call(*killer, {"PING"}).starts_with("-BUSY"); });
    CHECK(call(*killer, {"FUNCTION", "KILL"}).ends_with("only call SCRIPT KILL."));
    CHECK(call(*killer, {"SCRIPT", "KILL"}) == "+OK");
    CHECK(client.read_line().starts_with("-ERR Script killed by user"));
    CHECK(client.call("EXISTS k") == ":0");
  }
  CHECK(call(origin, {"PUBLISH", "c", "first"}).starts_with(':'));
  for (auto line = subscriber.read_line(); line != "first"; line = subscriber.read_line())
    REQUIRE(line != "lost");
}

TEST_CASE("scripts: a script may run for longer than the request timeout") {
  three_node_cluster servers({"--request-timeout", "2000"});
  REQUIRE(call(servers.nodes[0], {"TROUPE", "LIMITS", "max-script-time-ms", "4000"}) == "+OK");
  CHECK(call(servers.nodes[1], {"EVAL", write_and_loop, "0"})
            .starts_with("-ERR request exceeds max-script-time-ms"));
}

TEST_CASE("scripts: a node shuts down during an endless read-only script") {
  server_process node;
  node.start();
  REQUIRE(call(node, {"TROUPE", "LIMITS", "max-script-time-ms", "3600000"}) == "+OK");
  redis_client client(node.port());
  client.send(encode({"EVAL_RO", "redis.log(redis.LOG_WARNING, 'about to loop') while true do end", "0"}));
  node.await_log("about to loop");
  node.signal(SIGTERM);
  CHECK(node.wait().find("status 0") != std::string::npos);
}

TEST_CASE("scripts: a node exits if a single instruction stalls, and restarts without the script's writes") {
  // These keys collide once the table grows, which makes the rehash quadratic.
  constexpr std::string_view library =
      "#!lua name=stall\nlocal t = {} "
      "redis.register_function('fill', function() for j=0,8191 do for r=1,32 do local high=0x3fe00000+r "
      "t[(struct.unpack('<d', struct.pack('<I4I4', (j*524287-high)%2^32, high)))]=true end end return 1 end) "
      "redis.register_function('grow', function() redis.call('set','k',1) t[0.25]=true end)";
  server_process node;
  node.start();
  REQUIRE(call(node, {"TROUPE", "LIMITS", "max-script-time-ms", "60000"}) == "+OK");
  REQUIRE(call(node, {"FUNCTION", "LOAD", library}) == "$5");
  REQUIRE(call(node, {"FCALL", "fill", "0"}) == ":1");
  CHECK(call(node, {"FCALL", "grow", "0"}).empty());
  node.await_log("a script has been stuck");
  node.wait();
  node.start();
  CHECK(call(node, {"EXISTS", "k"}) == ":0");
}

TEST_CASE("scripts: hostile scripts get an error, and the cluster keeps serving") {
  three_node_cluster servers;
  REQUIRE(call(servers.nodes[0], {"TROUPE", "LIMITS", "max-script-time-ms", "50"}) == "+OK");
  REQUIRE(call(servers.nodes[0], {"TROUPE", "LIMITS", "max-script-memory", "16mb"}) == "+OK");
  std::size_t count = 0;
  for (const auto& script : hostile_scripts) {
    CAPTURE(script.name);
    const auto& node = servers.nodes.at(count % servers.nodes.size());
    CHECK(call(node, {"EVAL", script.source, "0"}).starts_with("-ERR"));
    CHECK(call(node, {"EVAL", "return redis.call('incr','n')", "0"}) == fmt::format(":{}", ++count));
  }
  await_equal_checksums(servers.nodes[0]);
}

} // namespace troupe::test::scripts
