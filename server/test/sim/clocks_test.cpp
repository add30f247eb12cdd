// Cluster tests of wall clock skew and expiry timers, on virtual time.

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdlib>

namespace troupe::test::clocks_test {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

namespace {

constexpr std::string_view nil = "$-1\r\n";

class clock_cluster : public server_fixture {
 public:
  explicit clock_cluster(std::size_t size, milliseconds skew = 0ms)
      : server_fixture({.replicas = size, .server = {.snapshot_after_bytes = 500}}) {
    skew_all(skew);
    stop_all_for(0s); // before anything is stored
    start_all();
    REQUIRE(call(node_a, "SET lock 1 EX 1000") == "+OK\r\n");
    lock_expiry_ = now() + 1000s;
  }

  /// Returns the command's integer reply, or the number at the start of its first bulk string.
  std::int64_t execute_integer(replica_id node, const std::string& command) {
    const auto reply = call(node, command);
    return std::stoll(reply.substr(reply[0] == ':' ? 1 : reply.find('\n', reply.find('$')) + 1));
  }
  void skew_all(milliseconds skew) {
    for (const auto id : ids())
      set_clock_skew(id, skew);
  }
  void stop_all_for(duration downtime) {
    for (const auto id : running_nodes())
      crash(id);
    run_for(downtime);
  }
  /// The number of instants at which anything happens. Detects busy loops.
  std::size_t count_wakeups(duration interval) {
    std::size_t count = 0;
    for (const auto end = now() + interval; internals().loop().next_event_time() <= end;
         internals().loop().step())
      ++count;
    return count;
  }
  bool warned_about(replica_id node) const {
    return warnings.find("clock of " + name_of(node)) != std::string::npos;
  }

  void check_near(replica_id node, const std::string& command, std::int64_t expected, std::int64_t margin) {
    CAPTURE(command);
    CHECK(std::abs(execute_integer(node, command) - expected) <= margin);
  }
  /// Checks the remaining TTL of the key `lock`, which the constructor sets.
  void check_lock_ttl() {
    for (const auto node : running_nodes()) {
      const auto ttl = execute_integer(node, "PTTL lock");
      CHECK(std::abs(ttl - (lock_expiry_ - now()) / 1ms) <= 50);
    }
  }
  void check_absolute_time() {
    for (const auto node : running_nodes()) {
      const auto expiry = true_wall_time().ms + 600'000;
      CHECK(call(node, fmt::format("SET x 1 PXAT {}", expiry)) == "+OK\r\n");
      const auto ttl = execute_integer(node, "PTTL x"); // may wait for a dead follower
      CHECK(std::abs(ttl - (expiry - true_wall_time().ms)) <= 50);
      check_near(node, "PEXPIRETIME x", expiry, 0);
      check_near(node, "TIME", true_wall_time().ms / 1000, 1);
    }
  }

 private:
  instant lock_expiry_;
};

} // namespace

TEST_CASE("clocks: one skewed clock at a restart is ignored and logged") {
  for (const auto skew : {24h, -24h})
    for (std::uint16_t skewed_node = 0; skewed_node < 3; ++skewed_node) { // the same node wins each election
      clock_cluster cluster(3);
      cluster.stop_all_for(20s);
      cluster.set_clock_skew({skewed_node}, skew);
      cluster.start_all();
      cluster.check_lock_ttl();
      cluster.check_absolute_time();
      cluster.run_for(1s);
      for (const auto id : cluster.ids())
        CHECK(cluster.warned_about(id) == (id.value == skewed_node));
    }
}

TEST_CASE("clocks: skew does not block writes, and TTLs account for downtime once clocks agree") {
  clock_cluster cluster(3);
  cluster.stop_all_for(100s);
  cluster.set_clock_skew(node_a, 24h);
  cluster.start(node_a);
  cluster.run_for(10s);
  cluster.start(node_b);
  CHECK(cluster.call(node_a, "SET k v") == "+OK\r\n");
  cluster.run_for(5s);
  for (const auto node : cluster.running_nodes())
    cluster.check_near(node, "TTL lock", 982, 3);
  CHECK(cluster.warned_about(node_a));
  cluster.start_all();
  cluster.run_for(2s);
  cluster.check_lock_ttl();
  cluster.check_absolute_time();
}

TEST_CASE("clocks: downtime does not shorten a TTL that was set while the clocks disagreed") {
  for (const auto* const command :
       {"set new 1 nx px 30000", "SETEX new 30 1", "MULTI\r\nSET new 1\r\nEXPIRE new 30\r\nEXEC",
        "EVAL \"redis.call('setex', 'new', 30, 1)\" 0"})
    for (const bool fails_over : {false, true}) {
      CAPTURE(std::string(command));
      clock_cluster cluster(3);
      cluster.stop_all_for(100s);
      cluster.set_clock_skew(node_a, 24h);
      cluster.start(node_a);
      cluster.start(node_b);
      cluster.call(node_a, "SET k v");
      cluster.call(cluster.follower(), command);
      cluster.run_for(1s);
      if (fails_over)
        cluster.crash(cluster.elect());
      cluster.start_all();
      cluster.run_for(9s);
      cluster.check_near(node_c, "TTL new", 20, 1);
      cluster.check_absolute_time();
    }
}

TEST_CASE("clocks: a correction keeps TTLs, and survives snapshot install, failover and restart") {
  for (const auto skew : {24h, -24h}) {
    clock_cluster cluster(3, skew);
    cluster.crash(cluster.follower());
    cluster.skew_all(0h);
    cluster.run_for(5s);
    for (int write = 0; write < 20; ++write)
      cluster.call(cluster.running_nodes()[0], "SET filler " + std::string(200, 'x'));
    cluster.start_all();
    cluster.check_absolute_time();
    cluster.crash(cluster.elect());
    cluster.check_absolute_time();
    cluster.stop_all_for(20s);
    cluster.start_all();
    cluster.check_lock_ttl();
    cluster.check_absolute_time();
  }
}

TEST_CASE("clocks: the first read after a restart does not see a key that expired during downtime") {
  for (const std::size_t size : {1U, 3U}) {
    clock_cluster cluster(size);
    cluster.call(node_a, "SET short 1 EX 10");
    cluster.stop_all_for(20s);
    cluster.start_all();
    std::vector<client_id> clients;
    for (const auto id : cluster.ids())
      cluster.send(clients.emplace_back(cluster.connect(id)), "GET short\r\n");
    cluster.run_for(4s);
    for (const auto client : clients)
      CHECK(cluster.read(client) == nil);
    CHECK(cluster.warnings.empty());
  }
}

TEST_CASE("clocks: a clock that was set back during downtime applies to the first write") {
  for (const std::size_t size : {1U, 3U}) {
    clock_cluster cluster(size, 24h);
    cluster.stop_all_for(1s);
    cluster.skew_all(0h);
    cluster.start_all();
    cluster.check_absolute_time();
    cluster.check_near(node_a, "TTL lock", 1000, 2);
  }
}

TEST_CASE("clocks: an idle cluster reports current TTLs") {
  clock_cluster cluster(3);
  cluster.crash(cluster.follower());
  cluster.run_for(5s);
  cluster.start_all();
  cluster.check_lock_ttl();
  cluster.run_for(5s);
  const auto ttl = cluster.execute_integer(node_a, "TTL lock");
  cluster.check_near(cluster.follower(), "TTL lock\r\nSET pipelined 1", ttl, 1);
}

TEST_CASE("clocks: commands take and report Unix time after a correction") {
  for (const auto skew : {24h, -24h}) {
    constexpr replica_id node = node_a;
    clock_cluster cluster(1, skew);
    const auto old_id = cluster.execute_integer(node, "XADD old * f v");
    cluster.skew_all(0h);
    cluster.run_for(5s);
    CHECK(cluster.warned_about(node));
    const auto ms = cluster.true_wall_time().ms;
    const auto seconds = ms / 1000;
    for (const std::string command :
         {"SET x 1 EXAT {}", "EXPIREAT x {}", "PEXPIREAT x {}000", "GETEX x EXAT {}", "GETEX x PXAT {}000"}) {
      cluster.call(node, "SET x 1");
      cluster.call(node, fmt::format(fmt::runtime(command), seconds + 600));
      cluster.check_near(node, "TTL x", 600, 1);
      cluster.check_near(node, "EXPIRETIME x", seconds + 600, 0);
    }
    CHECK(cluster.execute_integer(node, fmt::format("PEXPIREAT x {}", INT64_MAX)) == 1);
    CHECK(cluster.execute_integer(node, "PTTL x") > 0);
    cluster.call(node, "SET x 1 PXAT 1");
    CHECK(cluster.call(node, "GET x") == nil);
    cluster.check_near(node, "EVAL \"return redis.call('time')\" 0", seconds, 1);
    cluster.check_near(node, "XADD new * f v", ms, 500);
    CHECK(cluster.execute_integer(node, "XADD old * f v") >= old_id);
    CHECK(cluster.call(node, ".clock 5").starts_with("-ERR unknown command"));

    cluster.call(node, "XADD s 1-1 f v");
    cluster.call(node, "XGROUP CREATE s g 0");
    cluster.call(node, "XCLAIM s g c 0 1-1 FORCE TIME 12345");
    cluster.call(node, "SET forces-snapshot " + std::string(1000, 'x'));
    cluster.run_for(100ms);
    cluster.stop_all_for(1s);
    cluster.start_all();
    const auto info = cluster.call(node, "XINFO STREAM s FULL");
    CHECK(info.find(":12345\r\n") != info.npos);
    CHECK(std::abs(std::stoll(info.substr(info.find(':', info.find("seen-time")) + 1)) - ms) < 500);
    cluster.check_lock_ttl();
  }
}

TEST_CASE("timers: a partitioned node does not spin on an expired key") {
  for (const bool is_leader : {false, true}) {
    clock_cluster cluster(3);
    cluster.call(node_a, "SET short 1 PX 100");
    cluster.run_for(50ms);
    cluster.isolate({is_leader ? cluster.elect() : cluster.follower()});
    CHECK(cluster.count_wakeups(3s) < 500);
  }
}

TEST_CASE("timers: repeatedly shortening a TTL does not accumulate timers") {
  clock_cluster cluster(1);
  for (int ttl = 900; ttl > 800; --ttl)
    cluster.call(node_a, fmt::format("SET k 1 EX {}", ttl));
  CHECK(cluster.count_wakeups(5s) < 100);
}

} // namespace troupe::test::clocks_test
