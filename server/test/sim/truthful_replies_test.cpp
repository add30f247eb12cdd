// An OK means that the command has had its effect, and a reported value is a measured one.

#include "server/test/sim/server_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::truthful_replies_test {

using namespace std::chrono_literals;

namespace {

struct observed_cluster : server_fixture {
  explicit observed_cluster(const testkit::server_cluster_options& options = {}) : server_fixture(options) {
    elect();
    run_for(2s);
  }

  /// A field of INFO; empty if it is missing.
  std::string info(replica_id node, const std::string& field) {
    const auto text = call(node, "INFO");
    const auto line = text.find('\n' + field + ':');
    const auto begin = line + field.size() + 2;
    return line == text.npos ? "" : text.substr(begin, text.find('\r', begin) - begin);
  }
  std::int64_t unix_seconds(replica_id node) {
    return std::stoll(info(node, "server_time_usec")) / 1'000'000;
  }
};

} // namespace

TEST_CASE_FIXTURE(observed_cluster, "replies: TRANSFER-LEADER is OK once the node leads, and else an error") {
  network().set_quality({.delay = 20ms, .jitter = {}});
  for (const auto asked : ids()) {
    const auto target = follower();
    CHECK(call(asked, "TROUPE TRANSFER-LEADER " + name_of(target)) == "+OK\r\n");
    CHECK(info(asked, "raft_leader") == name_of(target));
  }
  const auto old_leader = elect(), silent = follower();
  isolate({silent});
  const auto reply = call(old_leader, "TROUPE TRANSFER-LEADER " + name_of(silent));
  CHECK_MESSAGE(reply.starts_with("-ERR " + name_of(silent) + " has not become the leader"), reply);
  CHECK(info(old_leader, "raft_leader") == name_of(old_leader));
  heal();
}

TEST_CASE("replies: after TROUPE REMOVE, the node is not needed for a quorum") {
  observed_cluster cluster({.replicas = 2});
  cluster.network().set_quality({.delay = 20ms, .jitter = {}});
  const auto kept = cluster.elect(), removed = cluster.follower();
  REQUIRE(cluster.call(kept, "TROUPE REMOVE " + cluster.name_of(removed)) == "+OK\r\n");
  CHECK(!cluster.state(kept).configuration().is_voter(removed));
}

TEST_CASE_FIXTURE(observed_cluster, "replies: LASTSAVE changes with a snapshot of the node, and only then") {
  const auto untouched = call(node_a, "LASTSAVE");
  for (const std::string command : {"SAVE", "BGSAVE", "BGREWRITEAOF"}) {
    CAPTURE(command);
    const auto before = call(node_b, "LASTSAVE");
    const auto old_index = state(node_b).snapshots().last_snapshot().index;
    run_for(2s);
    CHECK(call(node_b, "LASTSAVE") == before);
    CHECK(call(node_b, command).starts_with('+'));
    run_for(command == "SAVE" ? 0s : 1s);
    CHECK(state(node_b).snapshots().last_snapshot().index > old_index);
    const auto after = call(node_b, "LASTSAVE");
    CHECK(after > before);
    CHECK(after == ':' + info(node_b, "rdb_last_save_time") + "\r\n");
    CHECK(info(node_b, "rdb_changes_since_last_save") == "0");
  }
  CHECK(info(node_b, "rdb_saves") == "3");
  CHECK(call(node_a, "LASTSAVE") == untouched);
}

TEST_CASE("replies: a snapshot that is reported as saved survives a crash") {
  for (const std::string command : {"SAVE", "BGSAVE"}) {
    CAPTURE(command);
    observed_cluster cluster;
    const auto node = cluster.follower();
    const auto applied = cluster.state(node).applied();
    cluster.set_storage_latency(node, 400ms);
    REQUIRE(cluster.call(node, command).starts_with('+'));
    for (int i = 0; command == "BGSAVE" && cluster.info(node, "rdb_saves") == "0"; ++i) {
      REQUIRE(i < 1000);
      cluster.run_for(10ms);
    }
    cluster.crash(node);
    CHECK(cluster.internals().at(node).storage.durable.load().snapshot_index() >= applied);
    cluster.start(node);
  }
}

TEST_CASE_FIXTURE(observed_cluster, "replies: SAVE does not settle for a snapshot that began before it") {
  const auto node = follower();
  set_storage_latency(node, 400ms);
  REQUIRE(call(node, "BGSAVE").starts_with('+'));
  REQUIRE(call(node, "SET k v") == "+OK\r\n");
  REQUIRE(internals().at(node).storage.durable.load().snapshot_index() == log_index{});
  const auto applied = state(node).applied();
  CHECK(call(node, "SAVE") == "+OK\r\n");
  CHECK(internals().at(node).storage.durable.load().snapshot_index() >= applied);
}

TEST_CASE("replies: SAVE fails if the disk fills just before the snapshot is durable") {
  // With peers, the node gets the entry that it needs for another attempt, which fails.
  for (const auto& [size, outcome] : {std::pair{1U, "not finished"}, {3U, "failed"}}) {
    observed_cluster cluster({.replicas = size});
    const auto node = size == 1 ? node_a : cluster.follower();
    cluster.set_storage_latency(node, 100ms);
    const auto client = cluster.submit(node, "SAVE");
    const auto is_written = [&] {
      return cluster.state(node).snapshots().last_snapshot().index > log_index{};
    };
    REQUIRE(cluster.run_until(is_written, cluster.now() + 4s));
    cluster.shrink_disk(node, 0);
    const auto error = fmt::format("-ERR The snapshot has {}, because this node's disk is full\r\n", outcome);
    CHECK(cluster.await_reply(client) == error);
    CHECK(cluster.info(node, "rdb_last_bgsave_status") == "err");
    cluster.grow_disk(node);
    cluster.run_for(3s);
    CHECK(cluster.call(node, "SAVE") == "+OK\r\n");
    CHECK(cluster.info(node, "rdb_last_bgsave_status") == "ok");
  }
}

TEST_CASE_FIXTURE(observed_cluster,
                  "replies: every node has the time of the newest backup, also after a restart") {
  CHECK(info(node_a, "last_backup_time") == "0");
  const auto taken_at = unix_seconds(node_b) - 60;
  REQUIRE(call(node_b, "TROUPE BACKUP DONE 60") == "+OK\r\n");
  REQUIRE(call(node_c, "TROUPE BACKUP DONE 600") == "+OK\r\n");
  CHECK(call(node_c, "TROUPE BACKUP DONE -1") == "-ERR syntax error\r\n");
  REQUIRE(call(node_a, "SAVE") == "+OK\r\n");
  for (const auto node : ids())
    crash(node);
  start_all();
  elect();
  run_for(2s);
  for (const auto node : ids())
    CHECK(std::abs(std::stoll(info(node, "last_backup_time")) - taken_at) <= 1);
}

TEST_CASE("replies: a replica whose link is down says since when") {
  observed_cluster cluster({.server = {.topology = resp::topology::sentinel}});
  const auto replica = cluster.follower();
  CHECK(cluster.info(replica, "master_link_status") == "up");
  CHECK(cluster.info(replica, "master_link_down_since_seconds") == "");
  CHECK(std::stoi(cluster.info(replica, "master_last_io_seconds_ago")) <= 1);
  CHECK(cluster.info(cluster.elect(), "slave0").find(",lag=") != std::string::npos);
  cluster.isolate({replica});
  cluster.run_for(6s);
  CHECK(cluster.info(replica, "master_link_status") == "down");
  CHECK(cluster.info(replica, "master_last_io_seconds_ago") == "-1");
  const auto seconds = std::stoi(cluster.info(replica, "master_link_down_since_seconds"));
  CHECK((seconds >= 3 && seconds <= 7));
  cluster.heal();
}

TEST_CASE_FIXTURE(observed_cluster, "replies: WAIT counts no replica for a write that has timed out") {
  const auto node = elect();
  const auto client = connect(node);
  const auto ask = [&](const std::string& command) {
    send(client, command + "\r\n");
    return await_reply(client);
  };
  isolate({node});
  REQUIRE(ask("SET k v").starts_with("-TIMEOUT"));
  CHECK(ask("WAIT 1 0") == ":0\r\n");
  CHECK(ask("WAITAOF 1 1 0") == "*2\r\n:0\r\n:0\r\n");
  heal();
  run_for(3s);
  REQUIRE(ask("SET k w") == "+OK\r\n");
  CHECK(ask("WAIT 1 0") == ":1\r\n");
}

} // namespace troupe::test::truthful_replies_test
