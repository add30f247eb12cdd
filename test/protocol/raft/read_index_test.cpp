// Linearizable reads: section 8, thesis 6.4.

#include "test/support/core_fixture.hpp"

namespace troupe::test::read_index_test {

using raft::role_kind;

TEST_SUITE_BEGIN("reads");

namespace {

raft::options without_lease() {
  raft::options opts;
  opts.lease = 0ms;
  return opts;
}

/// A leader of three that has committed the no-op of its term.
core_fixture make_leader(const raft::options& opts = {}) {
  core_fixture node(3, opts);
  node.become_leader();
  return node;
}

} // namespace

// ---- new leaders

TEST_CASE("pitfall 19: no read is served before the leader has committed an entry of its own term") {
  raft::options opts;
  SUBCASE("with a lease") {}
  SUBCASE("with ReadIndex") { opts.lease = 0ms; }
  core_fixture node(3, opts, make_stored_state(1, no_replica, {1, 1}));
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {}});
  node.step(raft::read_index{{7}});
  CHECK(node.effects.ready_reads.empty());
  // A quorum confirms leadership, but does not have the no-op yet.
  node.receive(1, make_accepted(2, node.progress_of(1).last_sequence.value, 2));
  CHECK(node.effects.ready_reads.empty());
  node.receive(1, make_accepted(2, node.progress_of(1).last_sequence.value, 3));
  while (node.effects.ready_reads.empty() && node.sent() > 0)
    node.accept({1, 2}); // the ReadIndex round, if there is no lease
  REQUIRE(node->commit_index() == log_index{3});
  REQUIRE(node.effects.ready_reads.size() == 1);
  CHECK(node.effects.ready_reads.front().id == 7);
}

// ---- ReadIndex

TEST_CASE("pitfall 20: a read is confirmed only by responses to messages sent after it arrived") {
  auto node = make_leader(without_lease());
  node.advance(node->settings().heartbeat_interval);
  node.step(raft::deadline_passed{});
  const auto before = node.only_sent<append_request>(1);
  node.step(raft::read_index{{7}});
  REQUIRE(node.sent<append_request>(1).size() + node.sent<append_request>(2).size() == 1);
  const std::size_t recipient = node.sent<append_request>(1).size() == 1 ? 1 : 2;
  const auto after = node.only_sent<append_request>(recipient);
  CHECK(after.sequence > before.sequence);
  node.receive(1, make_accepted(1, before.sequence.value, 1));
  CHECK(node.effects.ready_reads.empty());
  node.receive(2, make_accepted(1, before.sequence.value + 1, 1));
  CHECK(node.effects.ready_reads.empty());
  node.receive(recipient, make_accepted(1, after.sequence.value, 1));
  CHECK(node.effects.ready_reads.size() == 1);
}

TEST_CASE("pitfall 20: a response to a stale term omits the sequence number") {
  core_fixture node(3, {}, make_stored_state(3, no_replica, {1, 1}));
  SUBCASE("an append") { node.receive(1, append_request{{2}, {7}, {2}, {1}, {}, {}}); }
  SUBCASE("a snapshot chunk") {
    node.receive(1, snapshot_chunk{{2}, {7}, {2}, {1}, {id_of(0)}, {}, 0, "", true});
  }
  const auto response = node.only_sent<append_rejected>(1);
  CHECK(response.term == term_number{3});
  CHECK(response.sequence == sequence_number{});
}

TEST_CASE("pitfall 20: a response without a sequence number confirms no read and leaves progress unchanged") {
  auto node = make_leader(without_lease());
  const auto before = node.progress_of(1);
  node.advance(1ms);
  node.step(raft::read_index{{7}});
  const auto next = node.progress_of(1).next;
  node.receive(1, append_rejected{{1}, {}, {}, {1}});
  CHECK(node.effects.ready_reads.empty());
  CHECK(node.progress_of(1).acked_sequence == before.acked_sequence);
  CHECK(node.progress_of(1).acked_sent_at == before.acked_sent_at);
  CHECK(node.progress_of(1).next == next);
}

TEST_CASE("pitfall 20: sequence numbers are unique within a term") {
  core_cluster group(5, without_lease());
  const auto leader = group.elect();
  std::set<sequence_number> seen;
  bool repeated = false;
  group.should_drop = [&](const auto& message) {
    if (const auto* append = std::get_if<append_request>(&message.message);
        append && message.from == id_of(leader))
      repeated = repeated || !seen.insert(append->sequence).second;
    return false;
  };
  for (std::uint64_t i = 0; i < 50; ++i) {
    group.step(leader, raft::read_index{{i}});
    group.step(leader, raft::propose{{make_put("a")}});
    group.run_for(7ms);
  }
  CHECK_FALSE(repeated);
  CHECK(seen.size() > 100);
}

TEST_CASE("one ReadIndex round serves all reads pending at its start") {
  core_cluster group(5, without_lease());
  const auto leader = group.elect();
  group.run_for(100ms);
  std::size_t messages = 0;
  group.should_drop = [&](const auto&) {
    ++messages;
    return false;
  };
  for (std::uint64_t i = 0; i < 100; ++i)
    group.step(leader, raft::read_index{{i}});
  group.run_for(10ms);
  CHECK(group[leader].reads.size() == 100);
  // The first read starts a round; the other 99 share the next.
  CHECK(messages == 8);
}

TEST_CASE("a ReadIndex round is retried after message loss") {
  core_cluster group(5, without_lease());
  const auto leader = group.elect();
  group.run_for(50ms);
  int to_drop = 3;
  group.should_drop = [&](const auto&) { return to_drop-- > 0; };
  group.step(leader, raft::read_index{{1}});
  CHECK(group.run_until([&] { return group[leader].reads.size() == 1; }, 100ms));
}

TEST_CASE("a leader that streams to all followers keeps confirming reads with the same one") {
  auto opts = without_lease();
  opts.replication = raft::replication_mode::all_followers;
  auto node = make_leader(opts);
  node.step(raft::read_index{{1}});
  const std::size_t recipient = node.sent<append_request>(1).empty() ? 2 : 1;
  for (std::uint64_t id = 2; id < 5; ++id) {
    node.accept({recipient});
    node.step(raft::read_index{{id}});
    CHECK(node.sent() == 1);
    CHECK(node.sent<append_request>(recipient).size() == 1);
  }
}

TEST_CASE("a follower's request of the current term confirms its read if the two nodes are a quorum") {
  auto node = make_leader(without_lease());
  node.step(raft::read_index{{}, {{7, id_of(1), node->term()}}});
  CHECK(node.sent() == 0);
  REQUIRE(node.effects.ready_reads.size() == 1);
  CHECK(node.effects.ready_reads.front().until == never);
}

TEST_CASE("any other request of a follower needs a ReadIndex round") {
  raft::configuration members = voters(3);
  raft::forwarded_read read{7, id_of(1), {1}};
  SUBCASE("an earlier term") { read.term = {0}; }
  SUBCASE("a later term") { read.term = {2}; }
  SUBCASE("five voters") { members = voters(5); }
  SUBCASE("not a member") { read.from = id_of(9); }
  core_fixture node(members, without_lease());
  node.become_leader();
  node.step(raft::read_index{{}, {read}});
  CHECK(node.effects.ready_reads.empty());
  CHECK(node.sent() > 0);
}

TEST_CASE("pitfall 19: a follower's request confirms no read before the no-op is committed") {
  core_fixture node(3, without_lease(), make_stored_state(1, no_replica, {1, 1}));
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {}});
  node.step(raft::read_index{{}, {{7, id_of(1), {2}}}});
  CHECK(node.effects.ready_reads.empty());
}

// ---- the lease

TEST_CASE("pitfall 21: a lease starts at the send time of the acknowledged message") {
  core_fixture node;
  node.campaign();
  node.receive(1, vote_reply{{1}, true, {}});
  const auto sent_at = node.now();
  node.advance(300ms);
  node.accept({1});
  CHECK(node->lease_until() == sent_at + node->settings().lease);
  node.step(raft::read_index{{7}});
  REQUIRE(node.effects.ready_reads.size() == 1);
  CHECK(node.effects.ready_reads.front().until == sent_at + node->settings().lease);
}

TEST_CASE("pitfall 21: reads need no messages until the lease expires") {
  auto node = make_leader();
  node.step(raft::read_index{{1}});
  CHECK(node.effects.ready_reads.size() == 1);
  CHECK(node.sent() == 0);
  node.advance(node->settings().lease - 1ns);
  node.step(raft::read_index{{2}});
  CHECK(node.effects.ready_reads.size() == 1);
  node.advance(1ns);
  node.step(raft::read_index{{3}});
  CHECK(node.effects.ready_reads.empty());
  CHECK(node.sent() > 0);
}

TEST_CASE("pitfall 21: a leadership transfer revokes the lease for the rest of the term") {
  auto node = make_leader();
  node.step(raft::transfer_leadership{id_of(1)});
  node.step(raft::read_index{{1}});
  CHECK(node.effects.ready_reads.empty());
  // timeout_now may still be in flight when the transfer is aborted.
  node.advance(node->settings().election_timeout_min - 1ms);
  node.accept({1, 2});
  node.advance(1ms);
  node.step(raft::deadline_passed{});
  REQUIRE(node->as_leader());
  CHECK_FALSE(node->as_leader()->transfer.has_value());
  node.accept({1, 2});
  CHECK(node->lease_until() < node.now());
}

TEST_CASE("pitfall 21: a lease is shorter than the smallest election timeout") {
  raft::options opts;
  opts.lease = opts.election_timeout_min;
  CHECK_FALSE(raft::validate_options(opts).has_value());
  opts.lease = opts.election_timeout_min - 1ms;
  CHECK(raft::validate_options(opts).has_value());
}

TEST_CASE("pitfall 21: a follower grants no vote for the minimum election timeout after leader contact") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0));
  node.advance(node->settings().election_timeout_min - 1ns);
  node.receive(2, pre_vote_request{{2}, {9}, {1}});
  CHECK_FALSE(node.only_sent<pre_vote_reply>(2).granted);
  node.receive(2, make_vote_request(2, {9, 1}));
  CHECK(node.sent() == 0);
  CHECK(node->term() == term_number{1});
  // A transfer is exempt, because the leader has revoked its lease.
  SUBCASE("leadership transfer") { node.receive(2, make_vote_request(2, {9, 1}, true)); }
  SUBCASE("after the timeout") {
    node.advance(1ns);
    node.receive(2, make_vote_request(2, {9, 1}));
  }
  CHECK(node.only_sent<vote_reply>(2).granted);
}

TEST_CASE("pitfall 21: a higher term does not end leader stickiness") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0));
  // A candidate of term 2 responds to an old pre-vote, then requests a vote.
  node.receive(2, pre_vote_reply{{2}, {1}, false});
  REQUIRE(node->term() == term_number{2});
  node.receive(2, make_vote_request(2, {9, 1}));
  CHECK(node->voted_for() == no_replica);
  node.advance(node->settings().election_timeout_min);
  node.receive(2, make_vote_request(2, {9, 1}));
  CHECK(node->voted_for() == id_of(2));
}

TEST_CASE("pitfall 21: a leader with a quorum ignores vote requests") {
  auto node = make_leader();
  node.receive(2, make_vote_request(2, {9, 1}));
  CHECK(node->role() == role_kind::leader);
  CHECK(node->term() == term_number{1});
}

TEST_CASE("pitfall 21: quorum contact grants no lease when leases are disabled") {
  auto node = make_leader(without_lease());
  node.step(raft::read_index{{1}});
  CHECK(node.effects.ready_reads.empty());
  CHECK(node->lease_until() < node.now());
}

TEST_CASE("pitfall 21: votes do not establish a lease") {
  core_fixture node;
  node.campaign();
  node.receive(1, vote_reply{{1}, true, {}});
  REQUIRE(node->role() == role_kind::leader);
  CHECK(node->lease_until() < node.now());
}

TEST_SUITE_END();

} // namespace troupe::test::read_index_test
