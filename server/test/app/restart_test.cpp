// A restart does less than the run that crashed.

#include "server/test/app/process_cluster.hpp"
#include "test/support/sanitizers.hpp"

namespace troupe::test::restarts {

namespace {

const std::vector<std::string> small_memory{"/bin/sh", "-c", "ulimit -d 400000; exec \"$0\" \"$@\""};

/// The transaction follows so closely that it is usually applied beside the checksum's view. `leaking_server`
/// then needs 800 MB for it. Returns whether it was acknowledged.
bool checksum_and_write(redis_client& client) {
  std::string requests = "TROUPE CHECKSUM\r\nMULTI\r\n";
  for (int write = 0; write < 100; ++write)
    requests += "INCR n\r\n";
  client.send(requests + "EXEC\r\n");
  auto line = client.read_line();
  while (line.starts_with('+'))
    line = client.read_line();
  for (int write = 0; write < 100 && line == "*100"; ++write)
    client.read_line();
  return line == "*100";
}

void start_leaking(server_process& node, const std::vector<std::string>& args = {}) {
  node.kill();
  node.program = LEAKING_SERVER;
  node.start(args, small_memory);
}

/// Makes a checksum take many steps.
void fill(const server_process& node) {
  redis_client client(node.port());
  REQUIRE(client.call("CONFIG SET max-request-time-ms 60000") == "+OK");
  REQUIRE(client.call("SETRANGE big 60000000 x") == ":60000001");
}

bool serves(const server_process& node) {
  return redis_client(node.port()).call("INCR served").starts_with(':');
}

} // namespace

TEST_CASE("restart: nodes that a leak beside a view has killed serve again with the same memory" *
          doctest::skip(is_sanitized)) {
  three_node_cluster cluster;
  fill(cluster.nodes[0]);
  const auto start_all = [&] {
    for (std::size_t n = 0; n < 3; ++n)
      start_leaking(cluster.nodes[n], {"--name", cluster.names[n]});
    for (const auto& node : cluster.nodes)
      await([&] { return serves(node); });
  };
  start_all();
  // The stored commit index lags, so it does not cover the fatal entry.
  int acknowledged = 0;
  for (redis_client client(cluster.nodes[0].port()); checksum_and_write(client);)
    REQUIRE(++acknowledged < 100);
  int crashes = 0;
  for (auto& node : cluster.nodes) {
    node.signal(SIGKILL);
    node.wait();
    crashes += node.lines.back().find("(out of memory). Restart this node") != std::string::npos ? 1 : 0;
  }
  REQUIRE(crashes > 0);

  start_all();
  const auto count = redis_client(cluster.nodes[0].port()).get("n");
  CHECK(std::stoi(count) >= std::max(acknowledged, 1) * 100);
  for (const auto& node : cluster.nodes)
    CHECK(redis_client(node.port()).get("n") == count);
}

TEST_CASE("restart: a leak beside a view does not stop the replay of entries that are known to be committed" *
          doctest::skip(is_sanitized)) {
  server_process node;
  node.start();
  fill(node);
  redis_client client(node.port());
  // Each checksum replaces the snapshot of the previous one, so usually none is stored.
  for (int round = 0; round < 5; ++round)
    REQUIRE(checksum_and_write(client));
  REQUIRE(client.call("SET stores commit") == "+OK");

  start_leaking(node);
  await([&] { return serves(node); });
  CHECK(redis_client(node.port()).get("n") == "500");
}

TEST_CASE("restart: a replay does not hold deleted data beside the data that has replaced it" *
          doctest::skip(is_sanitized)) {
  server_process node;
  node.start({"--maxmemory", "250mb", "--max-request-time-ms", "60000"}, small_memory);
  redis_client client(node.port());
  client.send("SETRANGE old 200000000 x\r\nDEL old\r\nSETRANGE new 200000000 x\r\n");
  for (const auto* const reply : {":200000001", ":1", ":200000001"})
    REQUIRE(client.read_line() == reply);
  start_leaking(node); // it has no budget
  await([&] { return serves(node); });
  CHECK(redis_client(node.port()).call("STRLEN new") == ":200000001");
}

TEST_CASE("restart: none is needed after a write that exceeds the memory but not the limits" *
          doctest::skip(is_sanitized)) {
  server_process node;
  node.start({"--max-request-time-ms", "60000"}, small_memory);
  redis_client client(node.port());
  REQUIRE(client.call("CONFIG SET max-request-memory 2gb max-script-memory 2gb max-script-time-ms 60000") ==
          "+OK");
  CHECK(client
            .execute({"EVAL",
                      "local t, s = {}, string.rep('x', 1000000) for i = 1, 1000 do t[i] = s .. i end", "0"})
            .starts_with("-OOM This node is short of memory"));
  CHECK(client.call("SETRANGE big 500000000 x").starts_with("-OOM This node is short of memory"));
  CHECK(client.call("SETRANGE big 50000000 x") == ":50000001");
}

TEST_CASE("restart: none is needed if maxmemory is too high, and small writes fill the memory" *
          doctest::skip(is_sanitized)) {
  server_process node;
  node.start({"--maxmemory", "2gb"}, small_memory);
  redis_client client(node.port());
  for (int key = 0; client.call(fmt::format("SETRANGE {} 2000000 x", key)).starts_with(':'); ++key)
    REQUIRE(key < 1'000);
  const std::string value(50'000, 'v');
  const auto refusal = "-OOM The node ";
  for (int key = 0; !client.execute({"SET", fmt::format("small{}", key), value}).starts_with(refusal); ++key)
    REQUIRE(key < 10'000);
  CHECK(client.execute({"EVAL", "return redis.call('del', '0', '1', '2', '3', '4', '5', '6', '7')", "0"}) ==
        ":8\r\n");
  await([&] { return client.call("SET again yes") == "+OK"; });
}

} // namespace troupe::test::restarts
