#pragma once
// Shards of one server process each.

#include "server/test/app/process_cluster.hpp"

namespace troupe::test {

/// The value of a field of INFO.
inline std::string info_value(std::uint16_t port, const std::string& name) {
  redis_client client(port);
  client.send("INFO\r\nQUIT\r\n");
  const auto info = client.read_to_end();
  const auto line = info.find('\n' + name + ':');
  const auto begin = line + name.size() + 2;
  return line == info.npos ? "" : info.substr(begin, info.find('\r', begin) - begin);
}

/// Returns once the node is a shard under the name of its cluster.
inline void start_shard(server_process& node, const std::string& name) {
  node.start({"--topology", "sharded", "--name", name});
  await([&] { return info_value(node.port(), "shard_name") == info_value(node.port(), "raft_cluster"); });
}

/// Returns the reply.
inline std::string meet(const server_process& node, const server_process& other) {
  return redis_client(node.port())
      .call(fmt::format("CLUSTER MEET 127.0.0.1 {} {}", other.port(), other.peer_port()));
}

struct two_shards {
  // The keys `b` and `a` are in these slots.
  static constexpr int low_slot = 3'300, high_slot = 15'495;

  two_shards() {
    start_shard(low, "low");
    start_shard(high, "high");
    REQUIRE(redis_client(low.port()).call("CLUSTER ADDSLOTSRANGE 0 8191") == "+OK");
    REQUIRE(redis_client(high.port()).call("CLUSTER ADDSLOTSRANGE 8192 16383") == "+OK");
    REQUIRE(meet(high, low) == "+OK");
    for (const auto* const node : {&low, &high})
      await([&] {
        return info_value(node->port(), "shard_state") == "ok" &&
               info_value(node->port(), "raft_health") == "healthy";
      });
  }

  /// Retries a refusal, because a shard learns of the other's functions and moves with a delay.
  static void move_slot(int slot, const server_process& from, const server_process& to) {
    const auto command =
        fmt::format("CLUSTER SETSLOT {} MIGRATING {}", slot, info_value(to.port(), "shard_name"));
    await([&] { return redis_client(from.port()).call(command) == "+OK"; });
  }

  server_process low, high;
};

} // namespace troupe::test
