// With the default settings, the element of a blocking pop returns to its key if its node has not written the
// reply, and never otherwise. All times are virtual.

#include "server/test/sim/server_fixture.hpp"
#include "server/test/sim/shards_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::blocking_pops_test {

using namespace std::chrono_literals;

namespace {

constexpr std::string_view job_reply = "$3\r\njob\r\n";
constexpr std::size_t large_bytes = 100'000; ///< more than a socket takes at once

class queue_cluster : public server_fixture {
 public:
  explicit queue_cluster(const testkit::server_cluster_options& options = {}) : server_fixture(options) {
    run_for(3s);
    REQUIRE(call(node_a, "RPUSH jobs job") == ":1\r\n");
    run_for(100ms);
    first_leader = elect();
  }
  std::size_t length_at(replica_id node) const { return state(node).keyspace().peek(0, "jobs").elements; }
  std::size_t held_at(replica_id node) const { return state(node).keyspace().state().pops.all().size(); }
  /// Returns when the leader has applied the pop, but the follower has not.
  client_id begin_pop(replica_id node) {
    const auto worker = submit(node, "BRPOP jobs 0");
    REQUIRE(run_until([this] { return length_at(first_leader) == 0; }, now() + 1s));
    REQUIRE(length_at(node) == 1);
    return worker;
  }
  /// Lets the pops time out at the leader, which has them in its log, and then commits them.
  void time_out(const std::vector<std::string>& pops) {
    const auto others = followers();
    for (const auto node : others)
      pause(node);
    std::vector<client_id> workers;
    workers.reserve(pops.size());
    for (const auto& pop : pops)
      workers.push_back(submit(first_leader, pop));
    for (const auto worker : workers)
      REQUIRE(await_reply(worker).starts_with("-TIMEOUT"));
    for (const auto node : others)
      resume(node);
    run_for(5s);
  }
  /// The length of the queue after this time.
  std::string length_after(duration time) {
    run_for(time);
    return call(elect(), "LLEN jobs");
  }

  replica_id first_leader;
};

} // namespace

TEST_SUITE_BEGIN("blocking pops");

TEST_CASE("every blocking pop that times out at the leader leaves its key as it was") {
  for (const std::size_t size : {3U, 5U}) {
    CAPTURE(size);
    queue_cluster cluster({.replicas = size});
    REQUIRE(cluster.call(node_a, "RPUSH list a b c d e f") == ":6\r\n");
    REQUIRE(cluster.call(node_a, "ZADD set 1 a 2 b 3 c 4 d 5 e") == ":5\r\n");
    const auto list = cluster.call(node_a, "LRANGE list 0 -1");
    const auto set = cluster.call(cluster.first_leader, "ZRANGE set 0 -1 WITHSCORES");
    cluster.time_out({"BLPOP list 0", "BRPOP none list 0", "BLMPOP 0 1 list LEFT COUNT 2", "BZPOPMIN set 0",
                      "BZPOPMAX set 1", "BZMPOP 0 1 set MIN COUNT 2"});
    CHECK(cluster.call(node_a, "LRANGE list 0 -1") == list);
    CHECK(cluster.call(node_a, "ZRANGE set 0 -1 WITHSCORES") == set);
    CHECK(cluster.call(node_a, "INFO stats").find("returned_pop_elements:8\r") != std::string::npos);
  }
}

TEST_CASE("a pop that does not block returns its element after a timeout, also to a busy key") {
  queue_cluster cluster({.server = {.snapshot_after_bytes = std::size_t{1} << 30U}}); // it must apply the pop
  const auto leader = cluster.first_leader;
  const auto node = cluster.follower();
  for (const auto peer : cluster.ids())
    cluster.network().cut_one_way(peer, node);
  REQUIRE(cluster.call(node, "LPOP jobs").starts_with("-TIMEOUT"));
  REQUIRE(cluster.length_at(leader) == 0);
  cluster.heal();
  const auto producer = cluster.connect(leader);
  for (const auto deadline = cluster.now() + 2s; cluster.now() < deadline; cluster.read(producer)) {
    cluster.send(producer, "RPUSH jobs later\r\n");
    cluster.run_for(1ms);
  }
  CHECK(cluster.call(leader, "LPOP jobs 2") == "*2\r\n$3\r\njob\r\n$5\r\nlater\r\n");
}

TEST_CASE_FIXTURE(queue_cluster, "a pop that does not block, or is in a transaction, stays in effect") {
  std::string pop = "LPOP jobs";
  SUBCASE("it does not block") {}
  SUBCASE("a transaction") { pop = "CLIENT REPLY OFF\r\nMULTI\r\nBLPOP jobs 0\r\nEXEC"; }
  const auto node = follower();
  const auto worker = submit(node, pop);
  REQUIRE(run_until([this] { return length_at(first_leader) == 0; }, now() + 1s));
  sockets().disconnect(worker);
  CHECK(length_after(2s) == ":0\r\n");
}

TEST_CASE("the element of a follower that hears nothing returns once that has caught up") {
  for (const auto snapshot_after_bytes : {std::size_t{2'000}, std::size_t{1} << 30U}) {
    CAPTURE(snapshot_after_bytes); // with the smaller value, the follower skips the pop's entry
    queue_cluster cluster({.server = {.snapshot_after_bytes = snapshot_after_bytes}});
    const auto node = cluster.follower();
    for (const auto peer : cluster.ids())
      cluster.network().cut_one_way(peer, node);
    const auto worker = cluster.begin_pop(node);
    for (int n = 0; n < 40; ++n)
      cluster.call(cluster.first_leader, "SET filler " + std::string(500, 'x'));
    CHECK(cluster.length_after(13s) == ":0\r\n"); // the others cannot know that it has not replied
    CHECK(cluster.read(worker).starts_with("-TIMEOUT"));
    cluster.heal();
    CHECK(cluster.length_after(3s) == ":1\r\n");
  }
}

TEST_CASE("the element returns if its client leaves or is killed while the pop commits") {
  for (const std::size_t size : {1U, 3U})
    for (const bool is_at_leader : {true, false})
      for (const std::string ending : {"disconnect", "KILL ID", "UNBLOCK"}) {
        CAPTURE(size);
        CAPTURE(is_at_leader);
        CAPTURE(ending);
        queue_cluster cluster({.replicas = size});
        const auto node = is_at_leader || size == 1 ? cluster.first_leader : cluster.follower();
        const auto worker = cluster.submit(node, "CLIENT ID");
        const auto id = cluster.await_reply(worker).substr(1);
        for (const auto member : cluster.ids())
          cluster.set_storage_latency(member, 100ms);
        cluster.send(worker, "BLPOP jobs 0\r\n");
        cluster.run_for(20ms);
        if (ending == "disconnect")
          cluster.sockets().disconnect(worker);
        else
          cluster.submit(node, "CLIENT " + ending + " " + id);
        const bool is_delivered = ending == "UNBLOCK"; // that comes too late for a pop that is under way
        CHECK(cluster.length_after(2s) == (is_delivered ? ":0\r\n" : ":1\r\n"));
        CHECK(cluster.read(worker).ends_with(job_reply) == is_delivered);
        CHECK(cluster.held_at(node) == 0);
      }
}

TEST_CASE_FIXTURE(queue_cluster, "the element returns if its reply is stuck behind another one") {
  REQUIRE(call(first_leader, "SET large " + std::string(large_bytes, 'x')) == "+OK\r\n");
  const auto worker = submit(first_leader, "CLIENT SETNAME worker\r\nGET large\r\nBLPOP jobs 0");
  REQUIRE(length_after(1s) == ":0\r\n");
  std::string expected = ":1\r\n";
  SUBCASE("the client leaves") { sockets().disconnect(worker); }
  SUBCASE("the client is killed") { call(first_leader, "CLIENT KILL TYPE normal"); }
  SUBCASE("the client reads") {
    CHECK(read(worker).ends_with(job_reply));
    sockets().disconnect(worker);
    expected = ":0\r\n";
  }
  CHECK(length_after(200ms) == expected);
  CHECK(held_at(first_leader) == 0);
}

TEST_CASE_FIXTURE(queue_cluster, "a large element returns only if the write of its reply has failed") {
  REQUIRE(call(first_leader, "RPUSH jobs " + std::string(large_bytes, 'x')) == ":2\r\n");
  const auto worker = submit(first_leader, "BRPOP jobs 0");
  REQUIRE(length_after(1s) == ":1\r\n");
  std::string expected = ":1\r\n";
  SUBCASE("the client leaves") {
    sockets().disconnect(worker);
    expected = ":2\r\n";
  }
  SUBCASE("the client is killed, and may still get all of it") {
    call(first_leader, "CLIENT KILL TYPE normal");
  }
  CHECK(length_after(200ms) == expected);
  CHECK(held_at(first_leader) == 0);
}

TEST_CASE_FIXTURE(queue_cluster, "an element that was written is never delivered again") {
  const auto node = follower();
  REQUIRE(await_reply(begin_pop(node)).ends_with(job_reply));
  SUBCASE("nothing happens") {}
  SUBCASE("the client is killed") { call(node, "CLIENT KILL TYPE normal"); }
  SUBCASE("the node restarts") {
    crash(node);
    start(node);
  }
  SUBCASE("the node is cut off for long") {
    isolate({node});
    CHECK(length_after(15s) == ":0\r\n");
    heal();
  }
  SUBCASE("the node is exported without, and removed") {
    crash(node);
    const auto copy = submit(first_leader, "REPLCONF capa eof rdb-only 1\r\nSYNC");
    std::string file;
    REQUIRE(run_until([&] { return (file += read(copy), !sockets().is_connected(copy)); }, now() + 5s));
    CHECK(file.find("REDIS") != std::string::npos);
    CHECK(file.find("jobs") == std::string::npos);
    run_for(5s);
    CHECK(call(first_leader, "TROUPE REMOVE " + name_of(node)) == "+OK\r\n");
  }
  CHECK(length_after(5s) == ":0\r\n");
  CHECK(held_at(elect()) == 0);
  const auto applied = state(elect()).applied();
  run_for(15s);
  CHECK(state(elect()).applied() == applied);
}

TEST_CASE_FIXTURE(queue_cluster, "an unwritten element returns beyond maxmemory, but not after a flush") {
  const auto node = follower();
  const auto worker = begin_pop(node);
  pause(node);
  sockets().disconnect(worker);
  std::string expected = ":0\r\n";
  SUBCASE("maxmemory") {
    REQUIRE(call(first_leader, "CONFIG SET maxmemory 1") == "+OK\r\n");
    expected = ":1\r\n";
  }
  SUBCASE("a flush") { REQUIRE(call(first_leader, "FLUSHALL") == "+OK\r\n"); }
  resume(node);
  CHECK(length_after(1s) == expected);
  CHECK(held_at(first_leader) == 0);
}

TEST_CASE("a cluster of 0.7.0 that is stopped and upgraded replays its pops, and holds those that follow") {
  queue_cluster cluster({.server = {.version = cluster::oldest_cluster_version}});
  const auto leader = cluster.elect();
  REQUIRE(cluster.call(leader, "RPUSH jobs job") == ":2\r\n");
  REQUIRE(cluster.call(leader, "BLPOP jobs 0").ends_with(job_reply));
  CHECK(cluster.held_at(leader) == 0);
  for (const auto node : cluster.ids())
    cluster.shut_down(node);
  cluster.run_for(5s);
  for (const auto node : cluster.ids()) {
    cluster.set_version(node, cluster::latest_cluster_version);
    cluster.start(node);
  }
  cluster.run_for(5s);
  for (const auto node : cluster.ids()) {
    CHECK(cluster.state(node).cluster().version() == cluster::latest_cluster_version);
    CHECK(cluster.call(node, "LLEN jobs") == ":1\r\n"); // a pop that the replay held would have returned
  }
  cluster.first_leader = cluster.elect();
  cluster.time_out({"BLPOP jobs 0"});
  CHECK(cluster.length_after(0s) == ":1\r\n");
}

TEST_CASE_FIXTURE(shards_fixture, "a slot does not move while the reply to a blocking pop is unwritten") {
  REQUIRE(call(source, "RPUSH {b}jobs " + std::string(large_bytes, 'x')) == ":1\r\n");
  const auto worker = submit(follower(source), "BRPOP {b}jobs 0");
  run_for(100ms);
  CHECK(is_error(move(source, target), "a blocking pop of this slot is unfinished"));
  settle();
  CHECK(await_reply(worker).size() > large_bytes);
  CHECK(move(source, target) == ok);
  CHECK(call(target, "LLEN {b}jobs") == ":0\r\n");
}

TEST_SUITE_END();

} // namespace troupe::test::blocking_pops_test
