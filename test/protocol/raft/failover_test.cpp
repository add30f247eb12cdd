// Closed connections and stalled leaders (docs/design/raft.md).

#include "test/support/core_fixture.hpp"

namespace troupe::test::raft_failover_test {

using raft::act;
using raft::because;
using raft::role_kind;

namespace {

constexpr duration stall_threshold = 8s;

raft::options failover_options(duration lease = 0s) {
  return {.lease = lease, .max_timeout_scale = 4, .failover_stagger = 5ms, .stall_margin = 3s};
}

/// Replica 0, which follows replica 1 and has one entry.
struct connected_follower : core_fixture {
  explicit connected_follower(const raft::options& opts = failover_options()) : core_fixture(3, opts) {
    receive(1, make_append(1, 1, {}, 0, entries_with_terms({1})));
  }
  void close(std::size_t peer) { step(raft::connection_closed{id_of(peer)}); }
  bool grants_pre_vote(std::uint64_t last_index = 1) {
    receive(2, pre_vote_request{{2}, {last_index}, {1}});
    return only_sent<pre_vote_reply>(2).granted;
  }
};

void report_progress(core_fixture& node, log_index applied) { node.step(raft::apply_progress{applied, 5s}); }

/// Keeps the followers responding, and returns for how many whole seconds the node leads, up to `limit`.
std::int64_t seconds_in_office(
    core_fixture& node, const std::function<void()>& each_heartbeat = [] {}, duration limit = 100s) {
  const auto start = node.now();
  while (node->role() == role_kind::leader && node.now() < start + limit) {
    each_heartbeat();
    node.accept({1, 2});
    node.time_out();
  }
  return (node.now() - start) / 1s;
}

/// Makes replica 0 the leader. From then on, each message takes `delay`.
core_cluster& led_by_first(core_cluster& cluster, duration delay) {
  cluster.elect();
  cluster.make_leader(0);
  cluster.run_for(100ms);
  cluster.delay = [delay] { return delay; };
  return cluster;
}

} // namespace

TEST_SUITE_BEGIN("failover");

TEST_CASE("a follower gives up stickiness only while its own connection from the leader is closed") {
  connected_follower node;
  node.close(2);
  CHECK(node.sent() == 0);
  CHECK_FALSE(node.grants_pre_vote());
  node.close(1);
  CHECK(node.only_sent<pre_vote_request>(2).term == term_number{2});
  CHECK(node.has_decided(act::asks_for_pre_votes, because::connection_closed));
  CHECK(node.grants_pre_vote());
  node.receive(1, make_append(1, 2, {1, 1}, 0));
  CHECK(node->known_leader() == id_of(1));
  CHECK_FALSE(node.grants_pre_vote());
}

TEST_CASE("pitfall 21: a closed connection does not end stickiness where leases are used") {
  connected_follower node(failover_options(900ms));
  node.close(1);
  CHECK(node.sent() == 0);
  CHECK(node->next_deadline() >= node.now() + 1s);
  CHECK_FALSE(node.grants_pre_vote());
}

TEST_CASE("a follower says what makes it stick to its leader") {
  auto options = failover_options();
  options.promise_time = 300ms;
  connected_follower node(options);
  node.advance(900ms);
  auto expected = because::lease_promised;
  SUBCASE("a promise") { node.receive(1, lease_request{{1}, {2}}); }
  SUBCASE("a large message") {
    node.step(raft::link_progress{id_of(1)});
    expected = because::leader_is_sending;
  }
  node.advance(200ms); // its last complete message is older than an election timeout
  CHECK_FALSE(node.grants_pre_vote());
  CHECK(node.has_decided(act::refuses_pre_vote, expected));
}

TEST_CASE("a refused pre-vote is retried promptly, and then less often") {
  connected_follower node;
  node.close(1);
  for (const duration interval : {5ms, 10ms, 20ms}) {
    node.receive(2, pre_vote_reply{{1}, {2}, false});
    CHECK(node->next_deadline() == node.now() + interval);
    node.time_out();
    CHECK(node.sent<pre_vote_request>(2).size() == 1);
  }
  node.receive(2, pre_vote_reply{{1}, {2}, true});
  CHECK(node->role() == role_kind::candidate);
}

TEST_CASE("a flapping connection starts one pre-vote until it has been stable") {
  connected_follower node;
  std::uint64_t sequence = 1;
  const auto pre_votes_after = [&](duration stable_time) {
    node.advance(stable_time);
    report_progress(node, {});
    node.receive(1, make_append(1, ++sequence, {1, 1}, 0));
    node.close(1);
    return node.sent<pre_vote_request>(2).size();
  };
  CHECK(pre_votes_after(0s) == 1);
  for (int i = 0; i < 30; ++i)
    CHECK(pre_votes_after(900ms) == 0);
  CHECK(node.grants_pre_vote());
  CHECK(pre_votes_after(10s) == 1);
}

TEST_CASE("a peer that cannot win postpones an election only just after the leader was lost") {
  connected_follower node;
  node.close(1);
  CHECK(node.grants_pre_vote(2));
  CHECK(node.has_decided(act::withdraws, because::rival_campaigns));
  CHECK(node->role() == role_kind::follower);
  node.advance(1s);
  const auto deadline = node->next_deadline();
  CHECK(node.grants_pre_vote(2));
  CHECK(node->next_deadline() == deadline);
}

TEST_CASE("a pre-candidate also withdraws if the lost leader had been sending one message for long") {
  connected_follower node;
  for (int i = 0; i < 4; ++i) {
    node.advance(500ms);
    report_progress(node, {});
    node.step(raft::link_progress{id_of(1), raft::progress_kind::arriving});
  }
  node.close(1);
  REQUIRE(node->role() == role_kind::pre_candidate);
  CHECK(node.grants_pre_vote(2));
  CHECK(node->role() == role_kind::follower);
}

TEST_CASE("followers that see a crash together elect a leader in one term, at any latency") {
  for (const auto size : {3U, 5U})
    for (const duration delay : {1ms, 5ms, 40ms}) {
      CAPTURE(size);
      CAPTURE(delay.count());
      auto options = failover_options();
      options.stall_margin = 0s;
      core_cluster cluster(size, options);
      const auto term = led_by_first(cluster, delay).core(0).term();
      cluster.crash(0);
      for (std::size_t node = 1; node < size; ++node)
        cluster.step(node, raft::connection_closed{id_of(0)});
      CHECK(cluster.core(2).next_deadline() == cluster.now() + 5ms);
      REQUIRE(cluster.run_until([&] { return cluster.leader().has_value(); }, 5 * delay));
      CHECK(cluster.core(*cluster.leader()).term() == term + 1);
    }
}

TEST_CASE("a read is confirmed by a connected follower") {
  for (const auto closed : {1U, 2U}) {
    core_fixture node(3, failover_options());
    node.become_leader();
    node.step(raft::connection_closed{id_of(closed)});
    node.step(raft::read_index{{7}});
    CHECK(node.sent<append_request>(3 - closed).size() == 1);
  }
}

TEST_CASE("pitfall 9: a stalled leader steps down after the longest pause plus the margin") {
  core_fixture node(3, failover_options());
  node.become_leader();
  report_progress(node, {1});
  const auto keep_up = [&] { report_progress(node, node->commit_index()); };
  REQUIRE(seconds_in_office(node, keep_up, 20s) == 20);
  keep_up();
  auto expected = because::state_machine_stalled;
  SUBCASE("a silent state machine") { CHECK(seconds_in_office(node) == stall_threshold / 1s); }
  SUBCASE("a state machine that responds, but applies nothing") {
    node.propose("v");
    CHECK(seconds_in_office(node, [&] { report_progress(node, {1}); }) == stall_threshold / 1s);
  }
  SUBCASE("storage") {
    expected = because::disk_stalled;
    node.auto_persist = false;
    node.propose("v");
    CHECK(seconds_in_office(node, keep_up) == stall_threshold / 1s);
  }
  CHECK(node.has_decided(act::steps_down, expected));
  CHECK(node->next_deadline() >= node.now() + 3s); // the others time out first
  node.receive(1, make_append(2, 1, {}, 0));
  node.step(raft::connection_closed{id_of(1)});
  CHECK(node.sent() == 0);
}

TEST_CASE("the stall threshold doubles with each step-down, and recovers") {
  core_fixture node(3, failover_options());
  report_progress(node, {});
  for (const int scale : {1, 2, 4, 4}) {
    node.become_leader();
    CHECK(seconds_in_office(node) == scale * stall_threshold / 1s);
  }
  node.become_leader();
  REQUIRE(seconds_in_office(
              node, [&] { report_progress(node, node->commit_index()); }, 70s) == 70);
  report_progress(node, node->commit_index());
  CHECK(seconds_in_office(node) == stall_threshold / 1s);
}

TEST_CASE("a sole voter never steps down for a stall") {
  core_fixture node(1, failover_options());
  node.auto_persist = false;
  node.time_out();
  node.advance(1h);
  node.step(raft::deadline_passed{});
  CHECK(node->role() == role_kind::leader);
}

TEST_SUITE_END();

} // namespace troupe::test::raft_failover_test
