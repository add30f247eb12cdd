#include "testkit/cluster/test_cluster.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::cluster_cluster_test {

using namespace std::chrono_literals;

constexpr auto course = testkit::wire_format::course_json;

namespace {

const std::vector<std::string> no_violations;

} // namespace

TEST_CASE("cluster: writes are readable after failover") {
  for (const auto wire : {testkit::wire_format::node, course})
    for (std::size_t replicas : {1u, 2u, 3u, 5u, 21u}) {
      testkit::test_cluster cluster({.replicas = replicas, .seed = replicas, .wire = wire});
      REQUIRE(cluster.elect() != no_replica);
      CHECK(cluster.put("colour", "blue"));
      if (replicas > 2) {
        CHECK(cluster.crash_leader() != no_replica);
        CHECK(cluster.get("colour") == "blue");
      }
      CHECK(cluster.execute(command{"APPEND", "colour", "ish"}).has_value());
      CHECK(cluster.get("colour") == "blueish");
      CHECK(cluster.execute(command{"CAS", "colour", "red", "green"}).value() == "blueish");
      CHECK(cluster.verify() == no_violations);
    }
}

TEST_CASE("cluster: a request is retried until it completes, and applied once") {
  testkit::test_cluster cluster(
      {.replicas = 3, .seed = 4, .client_network = {.loss = 0.5, .duplicate = 0.3}, .wire = course});
  cluster.elect();
  for (int i = 0; i < 50; ++i)
    CHECK(cluster.execute(command{"APPEND", "key", "x"}, 5min).has_value());
  CHECK(cluster.get("key") == std::string(50, 'x'));
  std::size_t attempts = 0;
  for (const auto& request : cluster.requests())
    attempts += request.attempts;
  CHECK(attempts > 80);
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("cluster: a leader behind a one-way partition is replaced, in either direction") {
  for (const bool inbound : {false, true}) {
    testkit::test_cluster cluster({.replicas = 3, .seed = 5});
    const auto first = cluster.elect();
    CHECK(cluster.put("k", "1"));
    for (auto id : cluster.ids())
      if (id != first)
        inbound ? cluster.network().cut_one_way(id, first) : cluster.network().cut_one_way(first, id);
    cluster.run_for(10s);
    const auto second = cluster.elect();
    CHECK(second != no_replica);
    CHECK(second != first);
    CHECK(cluster.put("k", "2"));
    cluster.heal();
    cluster.run_for(3s);
    CHECK(cluster.value(first, "k") == "2");
    CHECK(cluster.verify() == no_violations);
  }
}

TEST_CASE("cluster: duplicated, delayed and reordered messages are tolerated") {
  testkit::test_cluster cluster(
      {.replicas = 3,
       .seed = 6,
       .network = {.loss = 0.1, .duplicate = 0.5, .jitter = 3ms, .spike_probability = 0.2, .max_spike = 2s},
       .client_network = {.duplicate = 0.5, .jitter = 30ms},
       .wire = course});
  cluster.elect();
  for (int i = 0; i < 200; ++i)
    CHECK(cluster.execute(command{"APPEND", "key", "x"}).has_value());
  CHECK(cluster.get("key") == std::string(200, 'x'));
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("cluster: limited bandwidth delays large messages") {
  testkit::test_cluster cluster({.replicas = 3, .seed = 7, .network = {.bandwidth = 100'000}});
  cluster.elect();
  const auto before = cluster.now();
  CHECK(cluster.put("key", std::string(30'000, 'x')));
  // The reply has to wait until a follower has received the whole value.
  CHECK(cluster.now() - before > 300ms);
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("cluster: held messages are only delivered manually") {
  testkit::test_cluster cluster({.replicas = 3, .seed = 8, .wire = course});
  const auto leader = cluster.elect();
  cluster.network().hold(true);
  const auto request_no = cluster.submit(command{"SET", "k", "v"}, testkit::first_client, leader);
  CHECK(cluster.network().held().size() == 1);
  const auto message = cluster.network().take(cluster.network().held().front().number);
  CHECK(message.to == leader);
  cluster.deliver(message.to, message.bytes, cluster.now());
  cluster.run_for(1ms);
  CHECK_FALSE(cluster.request(request_no).replied_at);
  CHECK_FALSE(cluster.network().held().empty());
}

TEST_CASE("cluster: a paused replica drops messages when its socket buffer is full") {
  testkit::test_cluster cluster({.replicas = 3, .seed = 9, .wire = course});
  const auto leader = cluster.elect();
  cluster.pause(leader);
  std::vector<testkit::request_number> submitted;
  const testkit::retry_policy no_retry{.retry_after = 0s};
  for (int i = 0; i < 30; ++i)
    submitted.push_back(cluster.submit(command{"SET", fmt::format("k{}", i), std::string(10'000, 'x')},
                                       testkit::first_client, leader, no_retry));
  cluster.run_for(100ms);
  cluster.resume(leader);
  cluster.run_for(1s);
  std::size_t completed = 0;
  for (auto request_no : submitted)
    completed += cluster.request(request_no).replied_at ? 1 : 0;
  CHECK(completed == 21); // 21 messages of just over 10,000 bytes fit in 212,992
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("cluster: clock drift within the lease margin is safe") {
  // A 900 ms lease and 1,000 ms of leader stickiness allow 10 % of relative drift.
  testkit::test_cluster cluster(
      {.replicas = 3, .seed = 10, .clock_rates = {950'000, 1'000'000, 1'050'000}, .wire = course});
  for (int round = 0; round < 20; ++round) {
    const auto leader = cluster.elect();
    REQUIRE(leader != no_replica);
    CHECK(cluster.put("k", std::to_string(round)));
    cluster.isolate({leader});
    const auto request_no =
        cluster.submit(command{"GET", "k"}, testkit::first_client, leader, {.retry_after = 0s});
    cluster.run_for(4s);
    CHECK(cluster.put("k", "next"));
    cluster.heal();
    cluster.run_for(1s);
    if (cluster.request(request_no).replied_at)
      CHECK(cluster.request(request_no).reply->value == std::to_string(round));
  }
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("cluster: the lease checker detects drift beyond the lease margin") {
  testkit::test_cluster cluster({.replicas = 3, .seed = 11, .wire = course});
  const auto leader = cluster.elect();
  CHECK(cluster.put("k", "old"));
  cluster.set_clock_rate(leader, 100'000); // at a tenth of the true rate, the lease lasts 9 s
  cluster.isolate({leader});
  cluster.run_for(4s);
  CHECK(cluster.put("k", "new"));
  const auto request_no = cluster.submit(command{"GET", "k"}, {0xC009}, leader, {.retry_after = 0s});
  cluster.run_for(10ms);
  REQUIRE(cluster.request(request_no).replied_at);
  CHECK(cluster.request(request_no).reply->value == "old");
  const auto violations = cluster.verify();
  REQUIRE(violations.size() >= 2);
  CHECK(violations.front().find("one lease holder at a time") == 0);
  CHECK(violations.back().find("linearizable reads") == 0);
}

TEST_CASE("cluster: runs are deterministic for a seed") {
  const auto run = [](std::uint64_t seed) {
    testkit::test_cluster cluster(
        {.replicas = 5, .seed = seed, .network = {.loss = 0.2, .duplicate = 0.1, .jitter = 1ms}});
    cluster.put("a", "1");
    cluster.crash_leader();
    cluster.put("b", "2");
    return std::pair(cluster.now(), cluster.steps());
  };
  CHECK(run(1) == run(1));
  CHECK(run(1) != run(2));
}

} // namespace troupe::test::cluster_cluster_test
