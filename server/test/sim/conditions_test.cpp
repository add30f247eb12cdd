// What the clients of all nodes get while nodes are short of memory.

#include "server/sim/steady_state_checks.hpp"
#include "server/test/sim/server_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::conditions_test {

namespace {

using namespace std::chrono_literals;

struct memory_fixture : server_fixture {
  explicit memory_fixture(const testkit::server_settings& settings = {})
      : server_fixture(options_for(settings)) {
    run_for(5s);
    leader = elect();
    one = followers()[0], other = followers()[1];
  }

  static testkit::server_cluster_options options_for(const testkit::server_settings& settings) {
    testkit::server_cluster_options options{.replicas = 3};
    options.server = settings;
    return options;
  }

  void fill(int keys) {
    for (; keys > 0; --keys)
      REQUIRE(call(leader, fmt::format("SETRANGE key{} 9999 x", ++last_key)) == ":10000\r\n");
  }
  void restart_with(replica_id node, std::uint64_t limit) {
    shut_down(node);
    memory_of(node).limit = limit;
    start(node);
  }
  std::uint64_t node_memory() { return state(leader).keyspace().state().settings->node_memory(); }
  bool shows(std::string_view condition) {
    return call(leader, "INFO raft").find(fmt::format("state={},", condition)) != std::string::npos;
  }
  /// The node begins a reload, and stays in it, because its snapshot waits for the disk.
  void hold_in_reload(replica_id node) {
    run_for(100ms);
    REQUIRE(call(leader, "DEL missing") == ":0\r\n"); // or its last snapshot might do
    run_for(100ms);
    set_storage_latency(node, 2s);
    memory_of(node).is_fragmented = true;
    REQUIRE(call(leader, "DEL missing") == ":0\r\n");
  }

  replica_id leader, one, other;
  int last_key = 0;
};

} // namespace

TEST_CASE("conditions: a majority serves, and no client waits for ever, while a node reloads or halts") {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    INFO("seed ", seed);
    memory_fixture cluster({.snapshot_chunk_bytes = 2'000});
    random_source rng(seed, 0);
    CHECK(testkit::chaos::check_short_memory(cluster, rng) == std::vector<std::string>{});
  }
}

TEST_CASE(
    "conditions: a small node limits the others while the data fits, also while it is down or reloads") {
  constexpr std::uint64_t small = 400'000;
  memory_fixture cluster({.node_memory = 600'000'000});
  cluster.fill(10);
  cluster.restart_with(cluster.one, small);
  cluster.run_for(3s);
  const auto stays_lowered = [&](duration time) {
    return !cluster.run_until([&] { return cluster.node_memory() != small; }, cluster.now() + time);
  };
  CHECK(stays_lowered(2s));
  cluster.hold_in_reload(cluster.one);
  CHECK(stays_lowered(10s));
  cluster.set_storage_latency(cluster.one, 1ms);
  cluster.shut_down(cluster.one);
  CHECK(stays_lowered(10s));

  cluster.fill(20); // the least default of maxmemory is far larger
  cluster.run_for(2s);
  CHECK(cluster.node_memory() >= 600'000'000);
}

TEST_CASE("conditions: a halted node that gets more memory catches up, and limits the others again") {
  memory_fixture cluster({.node_memory = 600'000'000, .snapshot_after_bytes = 1 << 20});
  cluster.fill(20);
  cluster.restart_with(cluster.one, 50'000);
  cluster.run_for(3s);
  CHECK(cluster.call(cluster.leader, "INFO raft").find("is halted: restart it with more memory. It has ") !=
        std::string::npos);
  CHECK(cluster.call(cluster.leader, "DEL key1 key2 key3 key4 key5 key6 key7 key8 key9") == ":9\r\n");
  CHECK(cluster.call(cluster.leader, "FLUSHALL") == "+OK\r\n");
  cluster.run_for(3s);
  CHECK(cluster.node_memory() >= 600'000'000); // the data would fit now, but the node never gets that far
  cluster.shut_down(cluster.one);
  cluster.run_for(5s);
  CHECK(cluster.node_memory() >= 600'000'000);
  cluster.start(cluster.one);
  cluster.fill(1);
  cluster.restart_with(cluster.one, 400'000);
  cluster.run_for(3s);
  CHECK(cluster.call(cluster.one, "DBSIZE") == ":1\r\n");
  CHECK(cluster.node_memory() == 400'000);
}

TEST_CASE_FIXTURE(memory_fixture, "conditions: a replay waits briefly for a peer before using the reserve") {
  fill(10);
  run_for(1s);
  const auto last = state(one).applied();
  fill(1); // the node stores its commit index only with a later entry
  run_for(1s);
  const auto replays_within = [&](duration time, store::memory_level level) {
    shut_down(one);
    set_memory_level(one, level);
    start(one);
    run_for(time);
    return state(one).applied() >= last;
  };
  isolate({one});
  CHECK(replays_within(100ms, store::memory_level::ok));
  CHECK(replays_within(100ms, store::memory_level::critical)); // too little is left for waiting
  CHECK_FALSE(replays_within(1s, store::memory_level::low));
  CHECK(replays_within(2100ms, store::memory_level::low));
  heal();
  CHECK(replays_within(1500ms, store::memory_level::low));
  CHECK(call(one, "DBSIZE") == ":11\r\n");
}

TEST_CASE("conditions: the replay of a node without peers waits for none") {
  server_fixture cluster({.replicas = 1});
  const auto alone = cluster.elect();
  REQUIRE(cluster.call(alone, "SET k v") == "+OK\r\n");
  const auto last = cluster.state(alone).applied();
  cluster.shut_down(alone);
  cluster.set_memory_level(alone, store::memory_level::low);
  cluster.start(alone);
  cluster.run_for(1s);
  CHECK(cluster.state(alone).applied() >= last);
}

TEST_CASE_FIXTURE(memory_fixture,
                  "conditions: a reload suspends a node's exhaustion only beside a spare majority") {
  hold_in_reload(one);
  run_for(200ms);
  REQUIRE(shows("reloading"));
  CHECK(call(leader, "SET k v") == "+OK\r\n");
  set_memory_level(other, store::memory_level::exhausted);
  CHECK(call(leader, "DEL k") == ":1\r\n");
  run_for(200ms);
  CHECK(call(leader, "SET k v").starts_with("-OOM The node "));
  set_memory_level(other, store::memory_level::ok);
  crash(other);
  run_for(200ms);
  REQUIRE(shows("reloading"));
  CHECK(call(leader, "SET k v").starts_with("-OOM The node "));
}

TEST_CASE_FIXTURE(memory_fixture, "conditions: the capacity of a full node also holds while it reloads") {
  restart_with(one, 400'000);
  run_for(3s);
  const auto add = [this] { return call(leader, fmt::format("SETRANGE key{} 9999 x", ++last_key)); };
  while (add() == ":10000\r\n")
    REQUIRE(last_key < 100);
  hold_in_reload(one);
  run_for(200ms);
  REQUIRE(shows("reloading"));
  CHECK(add().starts_with("-OOM The node "));
}

TEST_CASE_FIXTURE(memory_fixture, "conditions: a leader that must reload hands over") {
  set_storage_latency(leader, 2s);
  memory_of(leader).is_fragmented = true;
  call(one, "DEL missing");
  run_for(8s);
  CHECK(elect() != leader);
  CHECK_FALSE(memory_of(leader).is_fragmented);
}

TEST_CASE_FIXTURE(memory_fixture,
                  "conditions: all nodes reload at one entry, and the scripts behind it run once") {
  REQUIRE(call(leader, "SET n 0") == "+OK\r\n");
  std::vector<client_id> clients;
  for (const auto id : ids())
    memory_of(id).is_fragmented = true;
  for (const auto id : ids())
    clients.push_back(submit(id, "DEL missing\r\nEVAL \"return redis.call('del', 'n')\" 0"));
  run_for(10s);
  std::string replies;
  for (const auto client : clients)
    replies += read(client);
  CHECK(std::ranges::count(replies, '0') == 5);
  CHECK(std::ranges::count(replies, '1') == 1);
  for (const auto id : ids()) {
    CHECK_FALSE(memory_of(id).is_fragmented);
    CHECK(call(id, "SET k v") == "+OK\r\n");
  }
}

TEST_CASE_FIXTURE(memory_fixture,
                  "conditions: a node with a hung disk keeps its subscribers until they miss something") {
  const auto subscriber = submit(one, "SUBSCRIBE news");
  await_reply(subscriber);
  set_storage_latency(one, 10min);
  REQUIRE(call(leader, "PUBLISH news hello") == ":1\r\n");
  run_for(30s);
  CHECK(shows("stalled"));
  CHECK(read(subscriber).find("hello") != std::string::npos);
  CHECK(sockets().is_connected(subscriber));
  for (int second = 0; second < 60 && sockets().is_connected(subscriber); ++second) {
    REQUIRE(call(leader, "PUBLISH news hello").starts_with(':'));
    run_for(1s);
    read(subscriber);
  }
  CHECK_FALSE(sockets().is_connected(subscriber));
  CHECK(call(one, "INFO stats").find("client_not_serving_disconnections:1\r") != std::string::npos);
}

} // namespace troupe::test::conditions_test
