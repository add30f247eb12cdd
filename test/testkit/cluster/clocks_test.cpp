// Cluster tests of wall clock skew and expiry timers, on virtual time.

#include "testkit/cluster/server/virtual_servers.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdlib>

using namespace troupe;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

namespace {

constexpr std::string_view nil = "$-1\r\n";

class clock_cluster : public testkit::virtual_servers {
 public:
  explicit clock_cluster(int size, milliseconds skew = 0ms)
      : testkit::virtual_servers({.servers = static_cast<std::uint16_t>(size), .snapshot_after_bytes = 500}) {
    for (std::uint16_t id = 1; id <= size; ++id)
      ids.push_back({id});
    skew_all(skew);
    start();
    REQUIRE(execute(first_node, "SET lock 1 EX 1000") == "+OK\r\n");
    lock_expiry_ = now() + 1000s;
  }

  std::string execute(replica_id node, const std::string& command) {
    const auto client = connect(node);
    send(client, command + "\r\n");
    auto reply = read(client);
    for (const auto end = now() + 8s; reply.empty() && now() < end; reply = read(client))
      run_for(5ms);
    return reply;
  }
  /// Returns the command's integer reply, or the number at the start of its first bulk string.
  std::int64_t execute_integer(replica_id node, const std::string& command) {
    const auto reply = execute(node, command);
    return std::stoll(reply.substr(reply[0] == ':' ? 1 : reply.find('\n', reply.find('$')) + 1));
  }
  replica_id follower() const { return majority_leader() == first_node ? ids[1] : first_node; }
  void skew_all(milliseconds skew) {
    for (const auto id : ids)
      set_clock_skew(id, skew);
  }
  void stop_all_for(duration downtime) {
    for (const auto id : running())
      kill(id);
    run_for(downtime);
  }
  void isolate(replica_id node) {
    for (const auto other : ids) {
      cut(node, other);
      cut(other, node);
    }
  }
  bool warned_about(replica_id node) const {
    return warning_log().find("clock of " + name_of(node)) != std::string::npos;
  }

  void check_near(replica_id node, const std::string& command, std::int64_t expected, std::int64_t margin) {
    CAPTURE(command);
    CHECK(std::abs(execute_integer(node, command) - expected) <= margin);
  }
  /// Checks the remaining TTL of the key `lock`, which the constructor sets.
  void check_lock_ttl() {
    for (const auto node : running()) {
      const auto ttl = execute_integer(node, "PTTL lock");
      CHECK(std::abs(ttl - (lock_expiry_ - now()) / 1ms) <= 50);
    }
  }
  void check_absolute_time() {
    for (const auto node : running()) {
      const auto expiry = true_wall_time().ms + 600'000;
      CHECK(execute(node, fmt::format("SET x 1 PXAT {}", expiry)) == "+OK\r\n");
      check_near(node, "PTTL x", expiry - true_wall_time().ms, 50);
      check_near(node, "PEXPIRETIME x", expiry, 0);
      check_near(node, "TIME", true_wall_time().ms / 1000, 1);
    }
  }

  std::vector<replica_id> ids;

 private:
  instant lock_expiry_;
};

} // namespace

TEST_CASE("clocks: one skewed clock at a restart is ignored and logged") {
  for (const auto skew : {24h, -24h})
    for (std::uint16_t skewed_node = 1; skewed_node <= 3; ++skewed_node) { // the same node wins each election
      clock_cluster cluster(3);
      cluster.stop_all_for(20s);
      cluster.set_clock_skew({skewed_node}, skew);
      cluster.start();
      cluster.check_lock_ttl();
      cluster.check_absolute_time();
      cluster.run_for(1s);
      for (const auto id : cluster.ids)
        CHECK(cluster.warned_about(id) == (id.value == skewed_node));
    }
}

TEST_CASE("clocks: skew does not block writes, and TTLs account for downtime once clocks agree") {
  clock_cluster cluster(3);
  cluster.stop_all_for(100s);
  cluster.set_clock_skew({1}, 24h);
  cluster.start({1});
  cluster.run_for(10s);
  cluster.start({2});
  CHECK(cluster.execute({1}, "SET k v") == "+OK\r\n");
  cluster.run_for(5s);
  for (const auto node : cluster.running())
    cluster.check_near(node, "TTL lock", 982, 3);
  CHECK(cluster.warned_about({1}));
  cluster.start();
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
      cluster.set_clock_skew({1}, 24h);
      cluster.start({1});
      cluster.start({2});
      cluster.execute({1}, "SET k v");
      cluster.execute(cluster.follower(), command);
      cluster.run_for(1s);
      if (fails_over)
        cluster.kill(cluster.majority_leader().value());
      cluster.start();
      cluster.run_for(9s);
      cluster.check_near({3}, "TTL new", 20, 1);
      cluster.check_absolute_time();
    }
}

TEST_CASE("clocks: a correction keeps TTLs, and survives snapshot install, failover and restart") {
  for (const auto skew : {24h, -24h}) {
    clock_cluster cluster(3, skew);
    cluster.kill(cluster.follower());
    cluster.skew_all(0h);
    cluster.run_for(5s);
    for (int write = 0; write < 20; ++write)
      cluster.execute(cluster.running()[0], "SET filler " + std::string(200, 'x'));
    cluster.start();
    cluster.check_absolute_time();
    cluster.kill(cluster.majority_leader().value());
    cluster.check_absolute_time();
    cluster.stop_all_for(20s);
    cluster.start();
    cluster.check_lock_ttl();
    cluster.check_absolute_time();
  }
}

TEST_CASE("clocks: the first read after a restart does not see a key that expired during downtime") {
  for (const int size : {1, 3}) {
    clock_cluster cluster(size);
    cluster.execute({1}, "SET short 1 EX 10");
    cluster.stop_all_for(20s);
    cluster.start();
    std::vector<testkit::virtual_servers::client_number> clients;
    for (const auto id : cluster.ids)
      cluster.send(clients.emplace_back(cluster.connect(id)), "GET short\r\n");
    cluster.run_for(4s);
    for (const auto client : clients)
      CHECK(cluster.read(client) == nil);
    CHECK(cluster.warning_log().empty());
    CHECK(cluster.verify().empty());
  }
}

TEST_CASE("clocks: a clock that was set back during downtime applies to the first write") {
  for (const int size : {1, 3}) {
    clock_cluster cluster(size, 24h);
    cluster.stop_all_for(1s);
    cluster.skew_all(0h);
    cluster.start();
    cluster.check_absolute_time();
    cluster.check_near({1}, "TTL lock", 1000, 2);
  }
}

TEST_CASE("clocks: an idle cluster reports current TTLs") {
  clock_cluster cluster(3);
  cluster.kill(cluster.follower());
  cluster.run_for(5s);
  cluster.start();
  cluster.check_lock_ttl();
  cluster.run_for(5s);
  const auto ttl = cluster.execute_integer({1}, "TTL lock");
  cluster.check_near(cluster.follower(), "TTL lock\r\nSET pipelined 1", ttl, 1);
}

TEST_CASE("clocks: commands take and report Unix time after a correction") {
  for (const auto skew : {24h, -24h}) {
    constexpr replica_id node{1};
    clock_cluster cluster(1, skew);
    const auto old_id = cluster.execute_integer(node, "XADD old * f v");
    cluster.skew_all(0h);
    cluster.run_for(5s);
    CHECK(cluster.warned_about(node));
    const auto ms = cluster.true_wall_time().ms;
    const auto seconds = ms / 1000;
    for (const std::string command :
         {"SET x 1 EXAT {}", "EXPIREAT x {}", "PEXPIREAT x {}000", "GETEX x EXAT {}", "GETEX x PXAT {}000"}) {
      cluster.execute(node, "SET x 1");
      cluster.execute(node, fmt::format(fmt::runtime(command), seconds + 600));
      cluster.check_near(node, "TTL x", 600, 1);
      cluster.check_near(node, "EXPIRETIME x", seconds + 600, 0);
    }
    CHECK(cluster.execute_integer(node, fmt::format("PEXPIREAT x {}", INT64_MAX)) == 1);
    CHECK(cluster.execute_integer(node, "PTTL x") > 0);
    cluster.execute(node, "SET x 1 PXAT 1");
    CHECK(cluster.execute(node, "GET x") == nil);
    cluster.check_near(node, "EVAL \"return redis.call('time')\" 0", seconds, 1);
    cluster.check_near(node, "LASTSAVE", seconds, 1);
    cluster.check_near(node, "XADD new * f v", ms, 500);
    CHECK(cluster.execute_integer(node, "XADD old * f v") >= old_id);
    CHECK(cluster.execute(node, ".clock 5").starts_with("-ERR unknown command"));

    cluster.execute(node, "XADD s 1-1 f v");
    cluster.execute(node, "XGROUP CREATE s g 0");
    cluster.execute(node, "XCLAIM s g c 0 1-1 FORCE TIME 12345");
    cluster.execute(node, "SET forces-snapshot " + std::string(1000, 'x'));
    cluster.run_for(100ms);
    cluster.stop_all_for(1s);
    cluster.start();
    const auto info = cluster.execute(node, "XINFO STREAM s FULL");
    CHECK(info.find(":12345\r\n") != info.npos);
    CHECK(std::abs(std::stoll(info.substr(info.find(':', info.find("seen-time")) + 1)) - ms) < 500);
    cluster.check_lock_ttl();
  }
}

TEST_CASE("timers: a partitioned node does not spin on an expired key") {
  for (const bool is_leader : {false, true}) {
    clock_cluster cluster(3);
    cluster.execute({1}, "SET short 1 PX 100");
    cluster.run_for(50ms);
    cluster.isolate(is_leader ? cluster.majority_leader().value() : cluster.follower());
    const auto before = cluster.wakeups();
    cluster.run_for(3s);
    CHECK(cluster.wakeups() - before < 500);
  }
}

TEST_CASE("timers: repeatedly shortening a TTL does not accumulate timers") {
  clock_cluster cluster(1);
  for (int ttl = 900; ttl > 800; --ttl)
    cluster.execute({1}, fmt::format("SET k 1 EX {}", ttl));
  const auto before = cluster.wakeups();
  cluster.run_for(5s);
  CHECK(cluster.wakeups() - before < 100);
}
