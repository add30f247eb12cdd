// On-demand leases (docs/design/reads.md).

#include "test/support/core_fixture.hpp"

namespace troupe::test::lease_test {

namespace {

raft::options on_demand_options() {
  return {.lease = 0ms, .on_demand_lease = 60ms, .promise_time = 75ms, .failover_stagger = 5ms};
}

/// A leader that has asked for a lease with read 7.
struct renewing_leader : core_fixture {
  explicit renewing_leader(std::size_t size = 3) : core_fixture(size, on_demand_options()) {
    become_leader();
    step(raft::renew_lease{7});
    request = only_sent<lease_request>(1);
    asked_at = now();
  }
  void receive_promise(std::size_t from) { receive(from, lease_promise{request.term, request.sequence}); }
  bool has_lease() { return now() < (*this)->lease_until(); }

  lease_request request;
  instant asked_at;
};

/// Replica 0, which follows replica 1 and has made no promise.
struct lease_follower : core_fixture {
  lease_follower() : core_fixture(3, on_demand_options()) {
    receive(1, make_append(1, 1, {}, 0, entries_with_terms({1})));
  }
  void make_promise() {
    receive(1, lease_request{{1}, {2}});
    CHECK(only_sent<lease_promise>(1).sequence == sequence_number{2});
  }
};

bool votes_for_third(core_fixture& node, bool is_transfer = false) {
  node.receive(2, make_vote_request(2, {1, 1}, is_transfer));
  return node->voted_for() == id_of(2);
}

} // namespace

TEST_SUITE_BEGIN("leases");

TEST_CASE("an on-demand lease needs a quorum of promises, and starts when they were requested") {
  renewing_leader node(5);
  node.advance(10ms);
  node.receive_promise(1);
  node.receive_promise(1);
  CHECK_FALSE(node.has_lease());
  node.receive_promise(2);
  REQUIRE(node.effects.ready_reads.size() == 1);
  CHECK(node.effects.ready_reads.front().until == node.asked_at + 60ms);
  CHECK(node->lease_until() == node.asked_at + 60ms);
}

TEST_CASE("a renewal without timely promises is confirmed like any read, and yields no lease") {
  renewing_leader node;
  SUBCASE("ordinary acknowledgements") { node.accept({1, 2}); }
  SUBCASE("a late promise") {
    node.advance(60ms);
    node.receive_promise(1);
  }
  REQUIRE(node.effects.ready_reads.size() == 1);
  CHECK(node.effects.ready_reads.front().until == never);
  CHECK_FALSE(node.has_lease());
}

TEST_CASE("a promise counts only for the request that it answers") {
  renewing_leader node;
  node.advance(50ms);
  node.step(raft::renew_lease{8});
  node.receive_promise(1);
  CHECK_FALSE(node.has_lease());
}

TEST_CASE("the core confirms no read by an on-demand lease") {
  renewing_leader node;
  node.receive_promise(1);
  REQUIRE(node.has_lease());
  node.step(raft::read_index{{8}});
  CHECK(node.effects.ready_reads.empty());
}

TEST_CASE("a transfer or a change of members ends an on-demand lease, and voids the promises on their way") {
  renewing_leader node;
  node.receive_promise(1);
  REQUIRE(node.has_lease());
  SUBCASE("transfer") { node.step(raft::transfer_leadership{id_of(1)}); }
  SUBCASE("change") { node.step(raft::reconfigure{voters(4)}); }
  CHECK(node.effects.lease_expired);
  node.receive_promise(2);
  CHECK_FALSE(node.has_lease());
}

TEST_CASE("a leader that has begun a transfer asks for no further lease") {
  renewing_leader node;
  node.step(raft::transfer_leadership{id_of(1)});
  node.step(raft::renew_lease{8});
  CHECK(node.sent<lease_request>(1).empty());
}

TEST_CASE("a promise outlasts a closed connection, and delays the election no further") {
  lease_follower node;
  node.make_promise();
  node.step(raft::connection_closed{id_of(1)});
  CHECK(node.sent() == 0);
  CHECK(node->next_deadline() == node.now() + 75ms);
  node.advance(74ms);
  CHECK_FALSE(votes_for_third(node));
  node.receive(2, pre_vote_request{{2}, {1}, {1}});
  CHECK_FALSE(node.only_sent<pre_vote_reply>(2).granted);
  node.time_out();
  CHECK(node.sent<pre_vote_request>(2).size() == 1);
  CHECK(votes_for_third(node));
}

TEST_CASE("a follower does not campaign during its promise, even if its election timer expires") {
  lease_follower node;
  node.advance(node->next_deadline() - node.now() - 1ms);
  node.make_promise();
  const auto promised_at = node.now();
  node.time_out();
  CHECK(node.sent() == 0);
  CHECK(node->next_deadline() == promised_at + 75ms);
}

TEST_CASE("a promise outlasts a restart, even one that loses the term") {
  const instant started_at{10s};
  raft::core node(id_of(0), voters(3), on_demand_options(), started_at);
  const raft::received request{id_of(2), make_vote_request(2, {1, 1})};
  node.step(started_at + 74ms, request);
  CHECK(node.voted_for() == no_replica);
  node.step(started_at + 75ms, request);
  CHECK(node.voted_for() == id_of(2));
}

TEST_CASE("a leadership transfer releases a promise") {
  lease_follower node;
  node.make_promise();
  CHECK(votes_for_third(node, true));
}

TEST_CASE("a replica makes promises only to the leader that it follows") {
  lease_follower node;
  SUBCASE("another sender") { node.receive(2, lease_request{{1}, {2}}); }
  SUBCASE("a later term") { node.receive(1, lease_request{{2}, {2}}); }
  SUBCASE("during its pre-vote") {
    node.time_out();
    node.receive(1, lease_request{{1}, {2}});
  }
  CHECK(node.sent() == 0);
}

TEST_CASE("an on-demand lease must be shorter than the promise, and excludes a permanent lease") {
  auto opts = on_demand_options();
  CHECK(raft::validate_options(opts).has_value());
  SUBCASE("too long") { opts.on_demand_lease = opts.promise_time; }
  SUBCASE("both") { opts.lease = 100ms; }
  CHECK_FALSE(raft::validate_options(opts).has_value());
}

TEST_SUITE_END();

TEST_CASE("a promise confirms no read that began after its request") {
  core_fixture node(3, on_demand_options());
  node.become_leader();
  node.step(raft::apply_progress{{}, {}, voters(3).voters});
  node.step(raft::read_index{{1}}); // its round is open, so the next two reads start none
  node.step(raft::renew_lease{2});
  const auto request = node.only_sent<lease_request>(1);
  CHECK(node.sent() == 2);
  node.step(raft::read_index{{3}});
  const auto ready = node.receive(1, lease_promise{request.term, request.sequence}).ready_reads;
  REQUIRE(ready.size() == 2);
  CHECK(ready[0].until == never); // only the renewal gets the lease
  CHECK(ready[1].until == node.now() + 60ms);
}

TEST_CASE("a replica that keeps no promises makes none, and asks for none") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0));
  node.receive(1, lease_request{{1}, {2}});
  CHECK(node.sent() == 0);
  node.become_leader();
  node.step(raft::renew_lease{1});
  CHECK(node.sent<lease_request>(1).empty());
}

} // namespace troupe::test::lease_test
