// Servers with `read-consistency quorum` and `lease` (docs/design/reads.md). All times are virtual.

#include "server/sim/server_chaos.hpp"
#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::read_consistency_test {

using namespace std::chrono_literals;

namespace {

constexpr std::string_view old_value_reply = "$3\r\nold\r\n";

/// Messages between nodes take 1 ms, and those of clients no time.
class consistency_fixture : public server_fixture {
 public:
  explicit consistency_fixture(const std::string& mode = "lease", std::size_t size = 3,
                               std::uint64_t seed = 1)
      : server_fixture({.replicas = size, .seed = seed, .network = {.delay = 1ms, .jitter = {}}}) {
    run_for(3s);
    first_leader = elect();
    others = followers();
    REQUIRE(put("k", "old"));
    set_mode(mode);
    run_for(10ms);
    internals().on_message([this](replica_id, replica_id, const peer_message& message) {
      lease_requests += std::holds_alternative<lease_request>(message) ? 1 : 0;
    });
  }
  ~consistency_fixture() override { internals().on_message(nullptr); }

  void set_mode(const std::string& mode) {
    REQUIRE(call(others.front(), "CONFIG SET read-consistency " + mode) == "+OK\r\n");
  }
  duration read_latency(replica_id node) {
    const auto started_at = now();
    CHECK(call(node, "GET k") == old_value_reply);
    return now() - started_at;
  }
  /// Leaves the leader with a lease that has only just begun.
  void acquire_lease() {
    run_for(100ms);
    read_latency(first_leader);
    run_for(1ms);
    REQUIRE(read_latency(first_leader) == 0ms);
  }
  /// Writes through a follower, and reads on the first leader as soon as the write is acknowledged.
  void check_no_stale_read() {
    REQUIRE(call(others.back(), "SET k new") == "+OK\r\n");
    CHECK(call(first_leader, "GET k", 100ms) != old_value_reply);
  }
  /// Cuts the leader off, such that the followers see its connections close.
  void disconnect_leader() {
    for (const auto id : others)
      reset_peer_connection(first_leader, id);
    run_for(2ms);
    isolate({first_leader});
  }

  replica_id first_leader;
  std::vector<replica_id> others;
  std::size_t lease_requests = 0;
};

} // namespace

TEST_SUITE_BEGIN("read consistency");

TEST_CASE("a quorum read takes one round trip on any of three nodes, and asks for no promise") {
  consistency_fixture cluster("quorum");
  for (int i = 0; i < 3; ++i)
    for (const auto id : cluster.ids())
      CHECK(cluster.read_latency(id) == 2ms);
  CHECK(cluster.lease_requests == 0);
}

TEST_CASE_FIXTURE(consistency_fixture, "a steady reader on the leader never waits, even for slow disks") {
  acquire_lease();
  for (const auto id : ids())
    set_storage_latency(id, 100ms);
  for (int i = 0; i < 100; ++i, run_for(10ms)) {
    submit(first_leader, "INCR n");
    CHECK(read_latency(first_leader) == 0ms);
  }
}

TEST_CASE("under a lease, the followers of five nodes get their read index without a further round") {
  consistency_fixture cluster("lease", 5);
  CHECK(cluster.read_latency(cluster.others.front()) == 4ms);
  for (int i = 0; i < 20; ++i, cluster.run_for(10ms))
    CHECK(cluster.read_latency(cluster.others.front()) == 2ms);
}

TEST_CASE_FIXTURE(consistency_fixture, "a lease is renewed only while reads arrive") {
  acquire_lease();
  lease_requests = 0;
  for (int i = 0; i < 20; ++i, run_for(100ms))
    REQUIRE(put("other", "v"));
  CHECK(lease_requests == 0);
  CHECK(read_latency(first_leader) == 2ms);
}

TEST_CASE_FIXTURE(consistency_fixture, "no read uses the lease after a switch to quorum") {
  acquire_lease();
  set_mode("quorum");
  CHECK(read_latency(first_leader) == 2ms);
  CHECK(read_latency(first_leader) == 2ms);
}

TEST_CASE("clients are served within 150 ms of the crash of a leader that holds a lease") {
  for (const auto size : {3U, 5U})
    for (const auto seed : {1U, 2U, 3U}) {
      consistency_fixture cluster("lease", size, seed);
      cluster.acquire_lease();
      cluster.crash(cluster.first_leader);
      CHECK(cluster.call(cluster.others.back(), "SET k new", 150ms) == "+OK\r\n");
    }
}

TEST_CASE("a deposed leader serves no stale read, although its clock is 10 % slow and the others 10 % fast") {
  for (const std::string mode : {"quorum", "lease"}) {
    consistency_fixture cluster(mode);
    for (const auto id : cluster.ids())
      cluster.set_clock_rate(id, id == cluster.first_leader ? 900'000 : 1'100'000);
    if (mode == "lease")
      cluster.acquire_lease();
    cluster.disconnect_leader();
    cluster.check_no_stale_read();
    CHECK(cluster.core(cluster.first_leader).role() == raft::role_kind::leader); // it has not noticed
    cluster.heal();
    cluster.run_for(3s);
  }
}

TEST_CASE_FIXTURE(consistency_fixture, "a lease does not survive a pause of its holder") {
  acquire_lease();
  pause(first_leader);
  REQUIRE(call(others.back(), "SET k new") == "+OK\r\n");
  internals()
      .at(first_leader)
      .stall(testkit::node_thread::raft); // so that the router does not learn of the election
  isolate({first_leader});
  const auto reader = submit(first_leader, "GET k");
  resume(first_leader);
  CHECK(await_reply(reader, 100ms) != old_value_reply);
  heal();
  run_for(3s);
}

TEST_CASE_FIXTURE(consistency_fixture, "a leadership transfer ends the lease instead of waiting for it") {
  acquire_lease();
  const auto started_at = now();
  transfer_leadership(first_leader, others.back());
  run_for(1ms);
  isolate({first_leader});
  check_no_stale_read();
  CHECK(leader() == others.back());
  CHECK(now() < started_at + 150ms); // includes the 100 ms for which the last read waits
  heal();
  run_for(3s);
}

TEST_CASE_FIXTURE(consistency_fixture, "a deposed leader passes no barrier for a user that was deleted") {
  REQUIRE(call(first_leader, "ACL SETUSER alice on >secret allchannels +@all") == "+OK\r\n");
  const auto alice = submit(first_leader, "AUTH alice secret");
  REQUIRE(await_reply(alice) == "+OK\r\n");
  acquire_lease();
  disconnect_leader();
  REQUIRE(call(others.back(), "ACL DELUSER alice") == ":1\r\n");
  send(alice, "SUBSCRIBE news\r\n");
  CHECK_FALSE(await_reply(alice, 100ms).starts_with('*'));
  heal();
  run_for(3s);
}

TEST_CASE_FIXTURE(consistency_fixture,
                  "CONFIG and INFO show the read consistency, and INFO counts lease reads") {
  CHECK(call(first_leader, "CONFIG SET read-consistency stale").starts_with("-ERR"));
  CHECK(call(others.back(), "CONFIG GET read-consistency").ends_with("\r\nlease\r\n"));
  const auto lease_reads = [this] {
    constexpr std::string_view name = "raft_lease_reads:";
    const auto info = call(first_leader, "INFO raft");
    CHECK(info.find("raft_read_consistency:lease\r\n") != std::string::npos);
    return std::stoull(info.substr(info.find(name) + name.size()));
  };
  const auto before = lease_reads();
  acquire_lease();
  CHECK(lease_reads() > before);
}

TEST_CASE("chaos: runs use and change both read consistencies, unless one is pinned") {
  using namespace testkit::chaos;
  const auto changes_setting = [](const planned_conversation& request) {
    return std::ranges::any_of(request.workload.pipeline, [](const command& next) {
      return next.size() == 4 && next[2] == store::read_consistency_setting;
    });
  };
  for (const std::string pinned : {"", "quorum", "lease"}) {
    std::set<store::read_consistency> modes;
    bool has_change = false;
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      const auto plan = generate_server_schedule(seed, {}, pinned);
      modes.insert(plan.settings.read_consistency);
      has_change = has_change || std::ranges::any_of(plan.requests, changes_setting);
    }
    CHECK(has_change == pinned.empty());
    CHECK(modes.size() == (pinned.empty() ? 2 : 1));
    CHECK((pinned.empty() || store::to_string(*modes.begin()) == pinned));
  }
}

TEST_SUITE_END();

} // namespace troupe::test::read_consistency_test
