// A restart of a cluster of servers counts only its own downtime. All times are virtual.

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

#include <cstdlib>

namespace troupe::test::clock_lag_test {

using namespace std::chrono_literals;

namespace {

struct lock_cluster : server_fixture {
  explicit lock_cluster(std::size_t size) : server_fixture({.replicas = size}) {}

  void crash_all() {
    for (const auto id : running_nodes())
      crash(id);
  }
  void take_lock() {
    REQUIRE(call(node_a, "SET lock 1 EX 1000") == "+OK\r\n");
    expires_at = now() + 1000s;
  }
  /// How much longer the lock lasts than it should, in seconds.
  std::int64_t ttl_error() {
    const auto ttl = std::chrono::seconds(std::stoll(call(node_a, "TTL lock").substr(1)));
    return (ttl - (expires_at - now())) / 1s;
  }
  /// How far cluster time is ahead, in seconds.
  std::int64_t time_error() {
    const auto reply = call(node_a, "TIME");
    return std::stoll(reply.substr(reply.find('\n', reply.find('$')) + 1)) - true_wall_time().ms / 1'000;
  }

  instant expires_at;
};

} // namespace

TEST_CASE("clock lag: a downtime that did not count is not added by the next restart of the servers") {
  lock_cluster cluster(3);
  REQUIRE(cluster.put("k", "v"));
  cluster.crash_all();
  cluster.run_for(200s);
  cluster.set_clock_skew(node_b, 24h);
  cluster.start(node_a);
  cluster.start(node_b);
  cluster.take_lock();
  cluster.run_for(2s);
  SUBCASE("the clock is corrected while the servers run") {
    cluster.set_clock_skew(node_b, 0h);
    cluster.start(node_c);
    cluster.run_for(10s);
  }
  SUBCASE("the clock is corrected while they are down") {}
  cluster.crash_all();
  cluster.set_clock_skew(node_b, 0h);
  cluster.run_for(10s);
  cluster.start_all();
  cluster.run_for(15s);
  CHECK(cluster.ttl_error() >= -1);
  CHECK(cluster.ttl_error() <= 15); // the second downtime need not count
  CHECK(std::abs(cluster.time_error()) <= 1);
}

TEST_CASE("clock lag: two servers begin at the earlier date, and its correction ends no lock") {
  for (const auto wrong : {node_a, node_b})
    for (const auto skew : {24h, -24h}) {
      CAPTURE(wrong.value);
      CAPTURE(skew.count());
      lock_cluster cluster(2);
      cluster.crash_all(); // before anything is stored
      cluster.set_clock_skew(wrong, skew);
      cluster.start_all();
      cluster.take_lock();
      cluster.run_for(2s);
      CHECK(std::abs(cluster.time_error() - std::min(skew, 0h) / 1s) <= 1);
      cluster.crash_all();
      cluster.set_clock_skew(wrong, 0h);
      cluster.start_all();
      cluster.run_for(15s);
      CHECK(std::abs(cluster.ttl_error()) <= 5);
      CHECK(std::abs(cluster.time_error()) <= 1);
    }
}

} // namespace troupe::test::clock_lag_test
