#pragma once
// A server cluster whose clients send inline commands without latency.

#include "server/router/state_machine.hpp"
#include "server/sim/server_cluster.hpp"
#include "testkit/cluster/doctest_fixture.hpp"

namespace troupe::test {

using testkit::client_id;

inline constexpr replica_id node_a{0}, node_b{1}, node_c{2};

class server_fixture : public testkit::server_cluster {
 public:
  explicit server_fixture(const testkit::server_cluster_options& options = {}) : server_cluster(options) {
    network().set_client_quality({.delay = {}, .jitter = {}});
    internals().on_log([this](replica_id, actors::log_level level, const std::string& text) {
      if (level == actors::log_level::warning)
        warnings += text + '\n';
    });
  }
  ~server_fixture() override {
    CHECK(verify() == std::vector<std::string>{});
    internals().on_log(nullptr);
  }

  client_id connect(replica_id node = node_a) { return sockets().connect(node); }
  void send(client_id client, std::string_view bytes) {
    sockets().send(client, bytes);
    run_for({});
  }
  /// Also returns the output that was waiting for room in the socket.
  std::string read(client_id client) {
    std::string bytes;
    for (std::string next; !(next = sockets().receive(client)).empty(); run_for({}))
      bytes += next;
    return bytes;
  }
  client_id submit(replica_id node, const std::string& commands) {
    const auto client = connect(node);
    send(client, commands + "\r\n");
    return client;
  }
  /// Returns the first bytes that arrive, or nothing if the time runs out.
  std::string await_reply(client_id client, duration timeout = std::chrono::seconds(30)) {
    std::string reply;
    run_until([&] { return !(reply += read(client)).empty(); }, now() + timeout);
    return reply;
  }
  /// Sends commands on a new connection, and waits for the first reply.
  std::string call(replica_id node, const std::string& commands,
                   duration timeout = std::chrono::seconds(30)) {
    return await_reply(submit(node, commands), timeout);
  }

  std::vector<replica_id> running_nodes() const {
    auto nodes = ids();
    std::erase_if(nodes, [this](replica_id id) { return !running(id); });
    return nodes;
  }
  /// Waits for a leader if necessary.
  std::vector<replica_id> followers() {
    const auto leader_id = elect();
    auto nodes = running_nodes();
    std::erase(nodes, leader_id);
    return nodes;
  }
  replica_id follower() { return followers().front(); }
  const state_checksum& last_checksum(replica_id id) const { return state(id).last_checksum(); }

  std::string warnings; ///< that any node has logged, one per line
};

} // namespace troupe::test
