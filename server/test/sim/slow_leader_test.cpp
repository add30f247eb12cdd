// A leader that applies too slowly: what the clients of the other nodes get. All times are virtual.

#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::slow_leader_test {

namespace {

using namespace std::chrono_literals;

constexpr double max_wait = 2; // seconds
const std::string read_request = "EXISTS small", script = "EVAL \"return redis.call('DEL', 'small')\" 0";

struct slow_leader_fixture : server_fixture {
  explicit slow_leader_fixture(resp::topology topology = resp::topology::standalone)
      : server_fixture({.server = {.snapshot_after_bytes = 64 << 20,
                                   .snapshot_chunk_bytes = 200,
                                   .write_window = {1'000, 16'000, 32'000},
                                   .topology = topology,
                                   .scripts_take_time = true}}) {
    first_leader = elect();
    other = follower();
    for (int key = 0; key < 30; ++key)
      call(first_leader, fmt::format("SETRANGE key{} 8000 x", key));
    run_for(3s);
    first_term = core(first_leader).term();
  }
  ~slow_leader_fixture() override {
    for (const auto node : ids()) {
      set_apply_rate(node, 0);
      set_storage_latency(node, 0ms);
    }
  }

  /// A few small writes make all of the snapshot due.
  void begin_slow_snapshot(replica_id node) {
    set_storage_latency(node, 200ms);
    call(node, "BGSAVE");
    const auto client = connect(node);
    for (int key = 0; key < 4; ++key)
      send(client, fmt::format("SETRANGE new{} 16000 x\r\n", ++key_count));
  }
  /// Sends about 30 writes for each window.
  client_id send_job(replica_id node, int writes) {
    const auto client = connect(node);
    for (int n = 0; n < writes; ++n)
      send(client, "DEL " + std::string(850, 'x') + "\r\n");
    return client;
  }
  /// Repeats a request through `other`, which must not fail. Returns its longest wait in seconds.
  double longest_wait(const std::string& request, duration time) {
    duration longest{0};
    const auto client = connect(other);
    for (const auto end = now() + time; now() < end; run_for(100ms)) {
      const auto sent_at = now();
      send(client, request + "\r\n");
      REQUIRE(await_reply(client) == ":0\r\n");
      longest = std::max(longest, now() - sent_at);
    }
    return in_seconds(longest);
  }
  std::uint64_t handovers() { return core(elect()).term().value - first_term.value; }

  replica_id first_leader, other;
  term_number first_term;
  int key_count = 0;
};

} // namespace

TEST_CASE_FIXTURE(slow_leader_fixture, "slow leader: it hands over if its snapshot holds up the clients") {
  SUBCASE("beside a job on a follower") { send_job(other, 1'000); }
  SUBCASE("beside a job on the leader") { send_job(first_leader, 1'000); }
  SUBCASE("without a job") {}
  for (const auto node : ids())
    set_apply_rate(node, 200'000);
  begin_slow_snapshot(first_leader);
  CHECK(longest_wait(script, 4s) < max_wait);
  CHECK(handovers() == 1);
  CHECK(warnings.find("applies entries too slowly") != std::string::npos);
}

TEST_CASE_FIXTURE(slow_leader_fixture, "slow leader: it hands over if it lags behind many small clients") {
  set_apply_rate(first_leader, 2'000);
  for (int client = 0; client < 20; ++client) {
    send_job(other, 1);
    run_for(10ms);
  }
  CHECK(longest_wait(script, 10s) < max_wait);
  CHECK(handovers() == 1);
}

TEST_CASE_FIXTURE(slow_leader_fixture, "slow leader: an entry that is slow on all nodes causes no handover") {
  for (const auto node : ids())
    set_apply_rate(node, 250);
  send_job(other, 1);
  run_for(10s);
  CHECK(handovers() == 0);
}

TEST_CASE_FIXTURE(slow_leader_fixture, "slow leader: slow reads beside a job cause no handover") {
  for (const auto node : ids())
    set_apply_rate(node, 200'000);
  send_job(other, 4'000);
  for (int steps = 10'000; steps <= 40'000; steps += 3'000) {
    const auto began = now();
    REQUIRE(call(first_leader, fmt::format("EVAL_RO \"for n = 1, {} do end return 0\" 0", steps)) ==
            ":0\r\n");
    REQUIRE(now() - began > 400ms);
    run_for(300ms);
  }
  CHECK(handovers() == 0);
}

TEST_CASE_FIXTURE(slow_leader_fixture, "slow leader: without a fit successor, it keeps setting the pace") {
  for (const auto node : followers())
    REQUIRE(call(node, "CONFIG SET draining yes") == "+OK\r\n");
  run_for(2s);
  set_apply_rate(first_leader, 40'000);
  send_job(other, 1'000);
  SUBCASE("its applying is slow") {}
  SUBCASE("its snapshot is slow") { begin_slow_snapshot(first_leader); }
  CHECK(longest_wait(read_request, 15s) < max_wait);
  CHECK(handovers() == 0);
  CHECK(warnings.find("applies entries too slowly") != std::string::npos);
  CHECK(call(first_leader, "INFO raft").find("raft_unready_reason:\r\n") != std::string::npos);
}

TEST_CASE_FIXTURE(slow_leader_fixture, "slow leader: if each leader is slow, leadership does not come back") {
  for (int round = 0; round < 6; ++round) {
    const auto slow = elect();
    begin_slow_snapshot(slow);
    run_for(3s);
    set_storage_latency(slow, 0ms);
    run_for(10s);
  }
  CHECK(handovers() == 2);
}

TEST_CASE_FIXTURE(slow_leader_fixture,
                  "slow leader: a preferred one is tried ever more rarely, until it is well") {
  REQUIRE(call(other, "CONFIG SET preferred-leaders " + name_of(first_leader)) == "+OK\r\n");
  const auto leads = [this] { return internals().established_leader() == first_leader; };
  for (const auto& [pause, penalty] : {std::pair(0min, 2min), {0min, 4min}, {61min, 2min}}) {
    run_for(pause);
    begin_slow_snapshot(first_leader);
    CHECK(longest_wait(script, 3s) < max_wait);
    REQUIRE_FALSE(leads());
    set_storage_latency(first_leader, 0ms);
    CHECK_FALSE(run_until(leads, now() + penalty - 15s));
    REQUIRE(run_until(leads, now() + 1min));
    run_for(2s);
  }
}

TEST_CASE(
    "slow leader: with Sentinel, a worker gets the job that its node has not applied, or the job returns") {
  slow_leader_fixture cluster(resp::topology::sentinel);
  const auto slow = cluster.first_leader;
  REQUIRE(cluster.call(slow, "CONFIG SET redeliver-pops jobs") == "+OK\r\n");
  REQUIRE(cluster.call(slow, "RPUSH jobs job") == ":1\r\n");
  cluster.begin_slow_snapshot(slow);
  cluster.set_storage_latency(slow, 600ms); // the node lags for longer than it keeps its connections
  cluster.run_for(300ms);
  const auto worker = cluster.submit(slow, "BRPOP jobs 0");
  cluster.run_for(8s);
  REQUIRE(cluster.handovers() == 1);
  REQUIRE(cluster.state(slow).applied() < cluster.state(cluster.other).applied());
  cluster.set_storage_latency(slow, 0ms);
  cluster.run_for(20s);
  const bool is_delivered = cluster.read(worker).ends_with("job\r\n");
  CHECK(cluster.call(cluster.elect(), "LLEN jobs") == (is_delivered ? ":0\r\n" : ":1\r\n"));
}

} // namespace troupe::test::slow_leader_test
