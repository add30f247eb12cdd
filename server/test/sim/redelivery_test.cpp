// `redeliver-pops` in whole servers: what each failure does to a popped element. All times are virtual.

#include "server/test/sim/server_fixture.hpp"
#include "server/test/sim/shards_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::sim_redelivery_test {

using namespace std::chrono_literals;

namespace {

constexpr std::string_view job_reply = "$3\r\njob\r\n";

class queue_fixture : public server_fixture {
 public:
  explicit queue_fixture(const testkit::server_cluster_options& options = {}) : server_fixture(options) {
    run_for(3s);
    REQUIRE(call(node_a, "CONFIG SET redeliver-pops jobs") == "+OK\r\n");
    REQUIRE(call(node_a, "RPUSH jobs job") == ":1\r\n");
    first_leader = elect();
    victim = follower();
  }
  std::size_t held_at(replica_id node) const { return state(node).keyspace().state().pops.all().size(); }
  /// Returns when the leader has committed the pop, but the victim does not know that yet.
  client_id begin_pop(const std::string& command = "RPOP jobs") {
    const auto worker = submit(victim, command);
    REQUIRE(run_until([this] { return held_at(first_leader) == 1; }, now() + 1s));
    REQUIRE(held_at(victim) == 0);
    return worker;
  }
  /// The length of the queue after this time.
  std::string length_after(duration time) {
    run_for(time);
    return call(first_leader, "LLEN jobs");
  }

  replica_id first_leader, victim;
};

} // namespace

TEST_SUITE_BEGIN("redelivery");

TEST_CASE_FIXTURE(queue_fixture, "without a fault, an element is delivered once, and is held only briefly") {
  const auto worker = begin_pop();
  CHECK(await_reply(worker) == job_reply);
  sockets().disconnect(worker);
  run_for(50ms);
  CHECK(held_at(first_leader) == 0);
  CHECK(length_after(20s) == ":0\r\n");
}

TEST_CASE_FIXTURE(queue_fixture, "the element returns ten seconds after its node has fallen silent") {
  begin_pop();
  SUBCASE("crashed") { crash(victim); }
  SUBCASE("paused") { pause(victim); }
  SUBCASE("cut off") { power_off(victim); }
  const auto other = submit(first_leader, "BRPOP jobs 0");
  run_for(8s);
  CHECK(read(other).empty());
  CHECK(await_reply(other, 4s).ends_with(job_reply));
  resume(victim);
}

TEST_CASE_FIXTURE(queue_fixture, "the element returns as soon as its node has restarted or is removed") {
  begin_pop();
  crash(victim);
  SUBCASE("restarted") {
    start(victim);
    CHECK(call(victim, "SET k v") == "+OK\r\n");
  }
  SUBCASE("removed") {
    run_for(5s);
    CHECK(call(first_leader, "TROUPE REMOVE " + name_of(victim)) == "+OK\r\n");
  }
  CHECK(length_after(0s) == ":1\r\n");
}

TEST_CASE_FIXTURE(queue_fixture,
                  "an element that was sent returns if its node dies before the next command") {
  const auto worker = begin_pop();
  REQUIRE(await_reply(worker) == job_reply);
  std::string expected = ":1\r\n";
  SUBCASE("no command") {}
  SUBCASE("a command") {
    send(worker, "PING\r\n");
    expected = ":0\r\n";
  }
  run_for(800ms);
  crash(victim);
  start(victim);
  CHECK(length_after(3s) == expected);
}

TEST_CASE_FIXTURE(queue_fixture, "returned elements are counted, and logged at a limited rate") {
  std::vector<std::string> lines;
  internals().on_log([&](replica_id node, actors::log_level, const std::string& text) {
    if (node == victim && text.starts_with("redeliver-pops"))
      lines.push_back(text);
  });
  for (int n = 0; n < 3; ++n) {
    sockets().disconnect(begin_pop());
    run_for(100ms);
  }
  CHECK(call(victim, "INFO stats").find("returned_pop_elements:3\r") != std::string::npos);
  run_for(12s);
  crash(victim);
  start(victim);
  run_for(3s);
  CHECK(call(victim, "INFO stats").find("returned_pop_elements:0\r") != std::string::npos);
  internals().on_log(nullptr);
  REQUIRE(lines.size() == 2);
  CHECK(lines[0].find("returned 1 ") != std::string::npos);
  CHECK(lines[1].find("returned 2 ") != std::string::npos);
  CHECK(lines[1].find("jobs") != std::string::npos);
}

TEST_CASE("a planned transfer closes blocked pops first, and delivers a sent element once") {
  queue_fixture cluster({.server = {.topology = resp::topology::sentinel}});
  const auto node = cluster.first_leader;
  const auto worker = cluster.submit(node, "BRPOP jobs 0"), idle = cluster.connect(node);
  REQUIRE(cluster.await_reply(worker).ends_with(job_reply));
  const auto blocked = cluster.submit(node, "BRPOP jobs 0");
  REQUIRE(cluster.call(node, "TROUPE TRANSFER-LEADER " + cluster.name_of(cluster.victim)) == "+OK\r\n");
  cluster.run_for(100ms);
  CHECK(cluster.read(blocked).empty());
  CHECK_FALSE(cluster.sockets().is_connected(blocked));
  CHECK(cluster.sockets().is_connected(idle));
  CHECK(cluster.length_after(2s) == ":0\r\n");
  CHECK(cluster.held_at(node) == 0);
  CHECK_FALSE((cluster.sockets().is_connected(idle) || cluster.sockets().is_connected(worker)));
}

TEST_CASE_FIXTURE(queue_fixture, "the element returns if its client leaves during a short pause") {
  const auto worker = begin_pop("BRPOP jobs 0");
  pause(victim);
  sockets().disconnect(worker);
  run_for(1s);
  resume(victim);
  CHECK(length_after(200ms) == ":1\r\n");
}

TEST_CASE_FIXTURE(queue_fixture,
                  "an element whose confirmation is cut off is repeated, and that is then ignored") {
  REQUIRE(await_reply(begin_pop()) == job_reply);
  isolate({victim});
  CHECK(length_after(12s) == ":1\r\n");
  heal();
  CHECK(length_after(3s) == ":1\r\n");
}

TEST_CASE("the element returns if its node can send but not receive") {
  for (const auto snapshot_after_bytes : {std::size_t{2'000}, std::size_t{1} << 30}) {
    testkit::server_cluster_options options;
    options.server.snapshot_after_bytes = snapshot_after_bytes; // the node then skips the pop's entry
    for (const duration length : {7s, 13s}) {
      queue_fixture cluster(options);
      for (const auto peer : cluster.ids())
        cluster.network().cut_one_way(peer, cluster.victim);
      const auto worker = cluster.submit(cluster.victim, "RPOP jobs");
      for (int n = 0; n < 40; ++n)
        cluster.call(cluster.first_leader, "SET filler " + std::string(500, 'x'));
      REQUIRE(cluster.held_at(cluster.first_leader) == 1);
      CHECK(cluster.length_after(length) == (length > 10s ? ":1\r\n" : ":0\r\n"));
      CHECK(cluster.read(worker).starts_with("-TIMEOUT"));
      cluster.heal();
      CHECK(cluster.length_after(3s) == ":1\r\n");
    }
  }
}

TEST_CASE_FIXTURE(queue_fixture, "a client that reads slowly keeps its element, until it leaves") {
  REQUIRE(call(victim, "RPUSH jobs " + std::string(50'000, 'x')) == ":2\r\n");
  const auto worker = submit(victim, "RPOP jobs");
  CHECK(length_after(15s) == ":1\r\n");
  CHECK(held_at(first_leader) == 1);
  SUBCASE("it reads") {
    CHECK(read(worker).size() > 50'000);
    CHECK(length_after(1'100ms) == ":1\r\n");
  }
  SUBCASE("it leaves") {
    sockets().disconnect(worker);
    CHECK(length_after(100ms) == ":2\r\n");
  }
  CHECK(held_at(first_leader) == 0);
}

TEST_CASE_FIXTURE(queue_fixture, "a pop whose reply is turned off is confirmed") {
  submit(victim, "CLIENT REPLY OFF\r\nRPOP jobs");
  CHECK(length_after(1'100ms) == ":0\r\n");
  CHECK(held_at(first_leader) == 0);
}

TEST_CASE_FIXTURE(queue_fixture, "an export has a held element, and a key of another type causes a warning") {
  begin_pop();
  crash(victim);
  const auto copy = submit(first_leader, "REPLCONF capa eof rdb-only 1\r\nSYNC");
  std::string file;
  run_until([&] { return (file += read(copy), !sockets().is_connected(copy)); }, now() + 5s);
  CHECK(file.find("jobs") != std::string::npos);
  REQUIRE(call(first_leader, "SET jobs text") == "+OK\r\n");
  run_for(12s);
  CHECK(warnings.find("discarding 1 undelivered elements of key") != std::string::npos);
}

TEST_CASE_FIXTURE(shards_fixture,
                  "a slot moves with its held elements, but waits a moment for confirmations") {
  REQUIRE(call(source, "CONFIG SET redeliver-pops *") == ok);
  REQUIRE(call(source, "RPUSH {b}jobs " + std::string(50'000, 'x')) == ":1\r\n");
  const auto worker = submit(follower(source), "RPOP {b}jobs"); // the reply does not fit into its socket
  run_for(100ms);
  const auto asked = begin_move(leader(source), target);
  run_for(200ms);
  std::string expected = ":1\r\n";
  SUBCASE("the client is stuck") {}
  SUBCASE("the client reads") {
    CHECK(await_reply(worker).size() > 50'000);
    expected = ":0\r\n";
  }
  REQUIRE(await_reply(asked) == ok);
  CHECK(call(target, "LLEN {b}jobs") == expected);
  CHECK(call(source, "INFO memory").find("held_pops:0") != std::string::npos);
}

TEST_SUITE_END();

} // namespace troupe::test::sim_redelivery_test
