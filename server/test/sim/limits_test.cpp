// The nodes do not run out of memory or disk space together.

#include "server/sim/steady_state_checks.hpp"
#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::cluster_limits {

namespace {

using namespace std::chrono_literals;

struct loaded_cluster : server_fixture {
  explicit loaded_cluster(const testkit::server_settings& settings = {})
      : server_fixture(options_for(settings)) {
    run_for(3s);
  }

  static testkit::server_cluster_options options_for(const testkit::server_settings& settings) {
    testkit::server_cluster_options options{.replicas = 3};
    options.server = settings;
    return options;
  }

  /// The value does not compress much.
  std::string set(replica_id node, int key) {
    return call(node, fmt::format("SET key{} {}", key, rng.hex_string(600)));
  }

  /// Writes new keys until one is refused, and returns the error.
  std::string fill(replica_id node) {
    for (; next_key < 1'000; ++next_key)
      if (auto reply = set(node, next_key); reply != "+OK\r\n")
        return reply;
    return {};
  }

  std::string info(replica_id node, const std::string& name) {
    const auto text = call(node, "INFO");
    const auto begin = text.find('\n' + name + ':');
    REQUIRE(begin != text.npos);
    const auto value = text.substr(begin + name.size() + 2);
    return value.substr(0, value.find('\r'));
  }

  log_index snapshot_index(replica_id node) { return state(node).snapshots().last_snapshot().index; }

  random_source rng{1, 0};
  int next_key = 0;
};

} // namespace

TEST_CASE("limits: on small disks, growth is refused, and reads, deletions and restarts work") {
  loaded_cluster cluster;
  for (const auto id : cluster.ids())
    cluster.shrink_disk(id, 12);
  cluster.run_for(2s);
  CHECK(cluster.fill(cluster.follower()).starts_with("-NOSPACE"));
  for (const auto id : cluster.ids())
    cluster.crash(id);
  cluster.start_all();
  cluster.run_for(5s);
  for (int round = 0; round < 50 && cluster.info(node_b, "raft_write_limit_reason").empty();
       ++round) { // a snapshot may have made a little room
    cluster.fill(node_a);
    cluster.run_for(2s);
  }
  CHECK(cluster.info(node_b, "raft_write_limit_reason").starts_with("a majority is low on disk space"));
  CHECK(cluster.call(node_b, "STRLEN key1") == ":600\r\n");
  CHECK(cluster.call(node_c, "DEL key1") == ":1\r\n");
  CHECK(cluster.call(node_a, "FLUSHALL") == "+OK\r\n");
  CHECK(cluster.set(node_a, 1) == "+OK\r\n");
  CHECK(cluster.running_nodes().size() == 3);
}

TEST_CASE("limits: a burst of writes that outruns the reports cannot fill the disks") {
  loaded_cluster cluster;
  for (const auto id : cluster.ids())
    cluster.shrink_disk(id, 8);
  cluster.run_for(2s);
  for (int key = 0; key < 24; ++key) // one and a half times the space
    cluster.submit(cluster.ids()[static_cast<std::size_t>(key % 3)],
                   fmt::format("SET key{} {}", key, cluster.rng.hex_string(2'000)));
  cluster.run_for(3s);
  CHECK(cluster.call(node_a, "FLUSHALL") == "+OK\r\n");
  cluster.run_for(3s);
  CHECK(cluster.set(node_a, 1) == "+OK\r\n");
}

TEST_CASE("limits: a leader with a full disk hands over, and catches up once there is room") {
  loaded_cluster cluster;
  const auto full = cluster.elect();
  const auto other = cluster.follower();
  cluster.shrink_disk(full, 0);
  cluster.run_for(4s);
  CHECK(cluster.elect() != full);
  for (int key = 0; key < 30; ++key)
    REQUIRE(cluster.set(other, key) == "+OK\r\n");
  CHECK(cluster.info(other, "raft_write_limit_reason") == "");
  cluster.grow_disk(full);
  cluster.run_for(5s);
  CHECK(cluster.call(full, "DBSIZE") == ":30\r\n");
}

TEST_CASE("limits: after any load on small disks, deleting half of the data brings writes back") {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    server_fixture cluster({.replicas = seed == 1 ? 1U : 3U, .seed = seed});
    REQUIRE(testkit::chaos::check_small_disks(cluster, {seed, 0}) == std::vector<std::string>{});
    CHECK(cluster.warnings.find("disk space is low") != std::string::npos);
  }
}

TEST_CASE("limits: deletions wait for a snapshot when the margin has run out") {
  loaded_cluster cluster;
  for (const auto id : cluster.ids())
    cluster.shrink_disk(id, 12);
  cluster.run_for(2s);
  REQUIRE(cluster.fill(node_a).starts_with("-NOSPACE"));
  SUBCASE("on all nodes") {}
  SUBCASE("while a follower is down") { cluster.crash(cluster.follower()); }
  const auto node = cluster.elect();
  std::vector<client_id> clients;
  for (int n = 0; n < 200; ++n) { // twice the size of a disk
    clients.push_back(cluster.submit(node, "DEL " + cluster.rng.hex_string(500)));
    clients.push_back(
        cluster.submit(node, fmt::format("EVAL \"return redis.call('del', ARGV[1]:rep(9))\" 0 {}", n)));
    cluster.run_for(1ms);
  }
  for (const auto client : clients)
    REQUIRE(cluster.await_reply(client, 120s) == ":0\r\n");
  CHECK(cluster.call(node, "DEL " + cluster.rng.hex_string(30'000)).find("too large") != std::string::npos);
  CHECK(cluster.warnings.find("abandoned the snapshot") == std::string::npos);
}

TEST_CASE("limits: a node whose disk is too small catches up once the data is deleted") {
  loaded_cluster cluster;
  const auto small = cluster.follower();
  const auto leader = cluster.elect();
  cluster.shrink_disk(small, 8);
  cluster.run_for(2s);
  SUBCASE("stalled by entries") {
    // The entries in flight must fit into two segments, which are tiny here.
    while (cluster.info(small, "disk_available") != "0") {
      REQUIRE(cluster.next_key < 200);
      REQUIRE(cluster.set(leader, cluster.next_key++) == "+OK\r\n");
      cluster.run_for(1s);
    }
    REQUIRE(cluster.call(leader, "FLUSHALL") == "+OK\r\n");
  }
  SUBCASE("stalled by a snapshot") {
    cluster.crash(small);
    for (int key = 0; key < 300; ++key)
      REQUIRE(cluster.set(leader, key) == "+OK\r\n");
    cluster.start(small);
    cluster.run_for(10s);
    REQUIRE(cluster.info(small, "disk_available") == "0");
    std::string deletion = "DEL";
    for (int key = 20; key < 300; ++key)
      deletion += fmt::format(" key{}", key);
    REQUIRE(cluster.call(leader, deletion) == ":280\r\n");
  }
  cluster.run_for(10s);
  CHECK(cluster.call(small, "DBSIZE") == cluster.call(leader, "DBSIZE"));
  CHECK(cluster.info(small, "disk_available") != "0");
}

TEST_CASE("limits: a node catches up although the entries of a burst will never fit on its disk") {
  for (const bool is_leader : {false, true})
    for (const bool misses_deletion : {false, true})
      for (const int kept_keys : {0, 4}) {
        INFO("leader: ", is_leader, ", misses the deletion: ", misses_deletion, ", keys: ", kept_keys);
        loaded_cluster cluster;
        const auto small = is_leader ? cluster.elect() : cluster.follower();
        const auto other = is_leader ? cluster.follower() : cluster.elect();
        cluster.shrink_disk(small, 6);
        cluster.run_for(2s);
        for (int key = 0; key < kept_keys; ++key)
          REQUIRE(cluster.set(other, key) == "+OK\r\n");
        REQUIRE(cluster.call(other, "SET burst " + cluster.rng.hex_string(60'000)) == "+OK\r\n");
        cluster.run_for(10s);
        REQUIRE(cluster.info(small, "disk_available") == "0");
        if (misses_deletion)
          cluster.isolate({small});
        REQUIRE(cluster.call(other, "DEL burst") == ":1\r\n");
        for (int n = 0; misses_deletion && n < 500; ++n)
          REQUIRE(cluster.call(other, "DEL " + cluster.rng.hex_string(600)) == ":0\r\n");
        cluster.heal();
        cluster.run_for(30s);
        CHECK(cluster.info(small, "disk_available") != "0");
        cluster.crash(other); // the majority needs the small node now
        CHECK(cluster.call(small, "INCR n") == ":1\r\n");
        CHECK(cluster.call(small, "DBSIZE") == fmt::format(":{}\r\n", kept_keys + 1));
      }
}

TEST_CASE("limits: maxmemory follows the smallest node, unless it is set") {
  loaded_cluster cluster({.node_memory = 600'000'000});
  CHECK(cluster.info(node_c, "maxmemory") == "200000000");
  cluster.crash(node_a);
  cluster.run_for(10s);
  CHECK(cluster.info(node_c, "maxmemory") == "200000000");
  CHECK(cluster.call(node_b, "CONFIG GET maxmemory").ends_with("\r\n200000000\r\n"));
  CHECK(cluster.call(node_b, "CONFIG SET maxmemory 1") == "+OK\r\n");
  cluster.run_for(3s);
  CHECK(cluster.set(node_c, 1).starts_with("-OOM"));
  CHECK(cluster.info(node_c, "raft_write_limit_reason").starts_with("the data exceeds maxmemory"));
  CHECK(cluster.info(node_b, "raft_health") == "degraded");
  CHECK(cluster.info(node_b, "raft_problem0").starts_with("the data exceeds maxmemory"));
}

TEST_CASE("health: every node is degraded while the disks of a majority hang") {
  loaded_cluster cluster;
  const auto leader = cluster.elect();
  cluster.run_for(10s);
  for (const auto id : cluster.ids()) {
    CHECK(cluster.info(id, "raft_health") == "healthy");
    if (id != leader)
      cluster.set_storage_latency(id, 60s);
  }
  CHECK(cluster.set(leader, 1).starts_with("-TIMEOUT"));
  cluster.run_for(10s);
  for (const auto id : cluster.ids())
    CHECK(cluster.info(id, "raft_health") != "healthy");
}

TEST_CASE("health: a lone node is degraded until its disk responds again") {
  server_fixture node(testkit::server_cluster_options{.replicas = 1});
  node.run_for(3s);
  const auto id = node.ids().front();
  REQUIRE(node.call(id, "SET a 1") == "+OK\r\n");
  node.set_storage_latency(id, 30s);
  CHECK(node.call(id, "SET a 2").starts_with("-TIMEOUT"));
  node.run_for(10s);
  CHECK(node.call(id, "INFO raft").find("raft_problem0:a write has waited for ") != std::string::npos);
  node.set_storage_latency(id, 1ms);
  node.run_for(60s);
  CHECK(node.call(id, "INFO raft").find("raft_health:healthy") != std::string::npos);
}

TEST_CASE("health: a pause is a problem while it lasts") {
  loaded_cluster cluster;
  REQUIRE(cluster.call(node_a, "CLIENT PAUSE 3000 WRITE") == "+OK\r\n");
  CHECK(cluster.info(node_a, "raft_problem0") == "CLIENT PAUSE holds back writes");
  cluster.run_for(10s);
  CHECK(cluster.info(node_a, "raft_health") == "healthy");
}

TEST_CASE("limits: while a member is out of memory, every node refuses writes that add data") {
  loaded_cluster cluster;
  REQUIRE(cluster.call(node_a, "MSET k v l v m v") == "+OK\r\n");
  cluster.set_memory_level(node_b, store::memory_level::exhausted);
  cluster.run_for(2s);
  for (const auto id : cluster.ids()) {
    CHECK(cluster.call(id, "SET new v").starts_with("-OOM The node "));
    CHECK(cluster.call(id, R"lua(EVAL "return redis.call('set', 'new', 'v')" 0)lua")
              .starts_with("-OOM The node "));
    CHECK(cluster.call(id, "PUBLISH c m") == ":0\r\n");
  }
  CHECK(cluster.call(node_a, "DEL k") == ":1\r\n");
  CHECK(cluster.call(node_a, R"lua(EVAL "return redis.call('del', 'l')" 0)lua") == ":1\r\n");
  CHECK(cluster.snapshot_index(node_b) != log_index{});
  cluster.set_memory_level(node_b, store::memory_level::ok);
  cluster.run_for(2s);
  CHECK(cluster.call(node_a, "SET new v") == "+OK\r\n");
}

TEST_CASE("limits: the nodes take their snapshots in turns") {
  loaded_cluster cluster({.snapshot_after_bytes = 32 << 10});
  std::set<log_index> indexes;
  for (int key = 0; key < 100; ++key) {
    cluster.set(node_a, key % 10);
    const auto nodes = cluster.ids();
    CHECK(std::ranges::count_if(nodes, [&](replica_id id) { return cluster.state(id).is_snapshotting(); }) <=
          1);
  }
  for (const auto id : cluster.ids())
    indexes.insert(cluster.snapshot_index(id));
  CHECK(indexes.size() == 3);
  CHECK(!indexes.contains(log_index{}));
}

TEST_CASE("limits: BGSAVE takes a snapshot on its own node, also without new writes") {
  loaded_cluster cluster;
  for (int round = 0; round < 2; ++round) {
    const auto before = cluster.snapshot_index(node_b);
    CHECK(cluster.call(node_b, "BGSAVE") == "+Background saving started\r\n");
    CHECK(cluster.info(node_b, "rdb_bgsave_in_progress") == "1");
    CHECK(cluster.call(node_b, "BGSAVE") == "-ERR Background save already in progress\r\n");
    cluster.run_for(1s);
    CHECK(cluster.info(node_b, "rdb_bgsave_in_progress") == "0");
    CHECK(cluster.snapshot_index(node_b) > before);
  }
  CHECK(cluster.snapshot_index(node_a) == log_index{});
}

TEST_CASE("limits: a snapshot that began on a stalled disk finishes when that recovers") {
  loaded_cluster cluster;
  cluster.set_storage_latency(node_b, 1h);
  CHECK(cluster.call(node_b, "BGSAVE") == "+Background saving started\r\n");
  cluster.run_for(3s);
  CHECK(cluster.info(node_b, "rdb_bgsave_in_progress") == "1");
  cluster.set_storage_latency(node_b, 1ms);
  cluster.run_for(3s);
  CHECK(cluster.info(node_b, "rdb_bgsave_in_progress") == "0");
}

TEST_CASE("limits: a snapshot finishes although every write would drop its view") {
  loaded_cluster cluster(
      {.min_view_allowance = 0, .snapshot_after_bytes = 2'000, .snapshot_chunk_bytes = 200});
  cluster.call(node_a, "SETRANGE filter 13999 x"); // each write copies all of it
  std::vector<client_id> clients;
  for (int bit = 0; bit < 400 && cluster.snapshot_index(node_a) == log_index{}; ++bit) {
    clients.push_back(cluster.submit(node_a, fmt::format("SETBIT filter {} 1", bit)));
    cluster.run_for(5ms);
  }
  CHECK(cluster.snapshot_index(node_a) != log_index{});
  for (const auto client : clients)
    CHECK(cluster.await_reply(client) == ":0\r\n");
}

TEST_CASE_FIXTURE(loaded_cluster,
                  "limits: a node that is short of memory applies the large writes of its peers") {
  const auto write = fmt::format("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$300000\r\n{}", std::string(300'000, 'x'));
  const auto origin = follower();
  for (const auto id : ids())
    set_memory_level(id, id == origin ? store::memory_level::ok : store::memory_level::critical);
  CHECK(call(origin, write) == "+OK\r\n");
  for (const auto id : ids())
    CHECK(call(id, "STRLEN k") == ":300000\r\n");
}

} // namespace troupe::test::cluster_limits
