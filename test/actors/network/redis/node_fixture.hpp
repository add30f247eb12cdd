#pragma once
// The Redis protocol layer on top of a real keyspace, without sockets or Raft.

#include "actors/network/redis/connection.hpp"
#include "store/commands.hpp"
#include "test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <deque>

namespace troupe::test {

/// One node with three clients, and a replica that applies the same writes.
class node_fixture : public redis::backend {
 public:
  node_fixture() { local.state.set_observer(server); }

  /// Sends inline commands, separated by `;`, in one packet. Returns the replies as `read` does.
  std::string send(redis::connection& client, std::string commands) {
    std::replace(commands.begin(), commands.end(), ';', '\n');
    client.receive(commands + '\n');
    return read(client);
  }
  /// The client's unread replies, formatted by `format_reply` and separated by `; `.
  std::string read(redis::connection& client) {
    const auto bytes = read_bytes(client);
    std::string replies;
    for (std::string_view rest = bytes; !rest.empty();)
      replies += (replies.empty() ? "" : "; ") + format_reply(store::next_reply(rest));
    return replies;
  }
  std::string read_bytes(redis::connection& client) {
    run_until_idle();
    std::string bytes;
    client.next_output(bytes);
    return bytes;
  }

  /// Applies a command from a client of another node.
  void apply_remote(std::string_view command) { execute(split_args(command)); }
  /// Replaces the local state with a snapshot of the replica.
  void install_snapshot() {
    const auto reader = local.state.make_snapshot_reader();
    REQUIRE(!reader->read(replica.snapshot(), true));
    local.state.load_snapshot(*reader);
  }
  void advance(std::chrono::milliseconds time) {
    for (auto* const node : {&local, &replica})
      node->check_transcript("wait " + std::to_string(time.count()));
    server.update_time(server.now() + time);
  }

  keyspace_fixture local;
  keyspace_fixture replica;
  redis::server_state server{{}, store::all_commands(), *this, std::chrono::seconds(1'700'000'000)};
  redis::connection first{server, "127.0.0.1:50001", "127.0.0.1:6379"};
  redis::connection second{server, "127.0.0.1:50002", "127.0.0.1:6379"};
  redis::connection third{server, "127.0.0.1:50003", "127.0.0.1:6379"};

 private:
  std::string execute(const std::vector<std::string>& args) {
    replica.execute(args);
    return local.execute(args);
  }
  void run_until_idle() {
    for (server.run_deferred(); !requests_.empty(); server.run_deferred()) {
      const auto [client, request] = std::move(requests_.front());
      requests_.pop_front();
      const auto args = request.command.args();
      client->on_reply(request.ticket, execute({args.begin(), args.end()}));
    }
  }

  void submit(redis::connection& from, redis::request request) override {
    requests_.emplace_back(&from, std::move(request));
  }
  void start_trace(redis::connection&, std::uint64_t, std::chrono::seconds) override {}
  void wake(redis::connection&) override {}
  redis::node_stats get_stats() override { return {}; }
  redis::cluster_status get_cluster_status() override { return {}; }
  std::uint64_t used_memory() override { return local.state.used_bytes(); }
  store::key_info peek_key(int database, std::string_view key) override {
    return local.state.peek(static_cast<std::size_t>(database), key);
  }

  std::deque<std::pair<redis::connection*, redis::request>> requests_;
};

} // namespace troupe::test
