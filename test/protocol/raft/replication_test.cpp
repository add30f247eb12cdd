// Log replication and the commit rule (sections 5.3 and 5.4.2).

#include "protocol/invariant.hpp"
#include "test/support/core_cluster.hpp"
#include "test/support/core_fixture.hpp"

using namespace troupe;
using namespace troupe::test;

TEST_SUITE_BEGIN("replication");

// ---- follower

TEST_CASE("pitfall 10: stale, short, duplicated and reordered appends leave the log unchanged") {
  core_fixture node;
  const auto entries = entries_with_terms({1, 1, 1, 1});
  node.receive(1, make_append(1, 3, {}, 0, entries));
  REQUIRE(node->log().last_index() == log_index{4});
  SUBCASE("an old heartbeat") { node.receive(1, make_append(1, 1, {1, 1}, 0)); }
  SUBCASE("a shorter message") { node.receive(1, make_append(1, 1, {}, 0, {entries[0]})); }
  SUBCASE("entries from the middle") {
    node.receive(1, make_append(1, 2, {1, 1}, 0, {entries[1], entries[2]}));
  }
  SUBCASE("a duplicate") { node.receive(1, make_append(1, 3, {}, 0, entries)); }
  CHECK(node->log().last_index() == log_index{4});
  CHECK(node.effects.write.empty());
  CHECK(node.sent<append_accepted>(1).size() == 1);
}

TEST_CASE("pitfall 10: a conflict truncates the log from the conflicting entry") {
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1, 1, 1, 1}));
  node.receive(1, make_append(2, 1, {2, 1}, 0, {make_log_entry(2, 3)}));
  CHECK(node->log().last_index() == log_index{3});
  CHECK(node->log().term_at({3}) == term_number{2});
  CHECK(node.effects.write.truncate_after == log_index{2});
}

TEST_CASE("pitfall 11: a follower commits only entries that the append proved to match") {
  // Entries 4 and 5 come from an old leader, and may not match the new leader's log.
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1, 1, 1, 1, 1}));
  SUBCASE("a heartbeat") { node.receive(1, make_append(2, 1, {3, 1}, 5)); }
  SUBCASE("an append") { node.receive(1, make_append(2, 1, {2, 1}, 5, {make_log_entry(1, 3)})); }
  CHECK(node->commit_index() == log_index{3});
  CHECK(node.only_sent<append_accepted>(1).match == log_index{3});
}

TEST_CASE("pitfall 11: a follower's commit index does not exceed the leader's") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 2, entries_with_terms({1, 1, 1})));
  CHECK(node->commit_index() == log_index{2});
}

TEST_CASE("a commit notice applies only to entries matched in the current term") {
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1, 1, 1, 1, 1}));
  node.receive(1, make_append(2, 1, {3, 1}, 0));
  node.receive(1, commit_notice{{2}, {5}});
  CHECK(node->commit_index() == log_index{3});
  SUBCASE("a match with an earlier leader does not count") {
    node.receive(2, make_append(3, 1, {1, 1}, 0));
    node.receive(2, make_append(3, 2, {4, 1}, 0));
    node.receive(1, make_append(4, 1, {1, 1}, 0));
    node.receive(1, commit_notice{{4}, {4}});
    CHECK(node->commit_index() == log_index{3});
  }
}

// ---- follower progress

TEST_CASE("pitfall 12: match only grows, and next stays above it") {
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1, 1, 1}));
  node.become_leader();
  REQUIRE(node.progress_of(1).match == log_index{4});
  node.receive(1, make_accepted(2, 1, 2));
  CHECK(node.progress_of(1).match == log_index{4});
  CHECK(node.progress_of(1).next == log_index{5});
}

TEST_CASE("pitfall 13: an old rejection does not move next back") {
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1, 1, 1}));
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {}});
  const auto first = node.only_sent<append_request>(1);
  node.receive(1, make_rejected(2, first.sequence.value, 0, 1));
  REQUIRE(node.only_sent<append_request>(1).previous_index == log_index{0});
  node.accept({1});
  REQUIRE(node.progress_of(1).match == log_index{4});
  node.receive(1, make_rejected(2, first.sequence.value, 0, 1));
  CHECK(node.progress_of(1).next == log_index{5});
  CHECK(node.sent<append_request>(1).empty());
}

TEST_CASE("pitfall 13: the rejection of a reordered append resumes from the match index") {
  core_fixture node(3);
  node.become_leader();
  node.propose("a");
  node.propose("b");
  const auto recipient = node.progress_of(1).inflights.empty() ? 2U : 1U;
  // The second append overtook the first and was rejected. The responses are reordered too.
  node.propose("c");
  const auto& peer = node.progress_of(recipient);
  REQUIRE(peer.inflights.size() >= 2);
  const auto first = peer.inflights.front();
  const auto second = peer.inflights.back();
  node.receive(recipient, make_accepted(1, first.sequence.value, second.previous_index.value));
  node.receive(recipient, make_rejected(1, second.sequence.value, 0, first.previous_index.value + 1));
  CHECK(node.progress_of(recipient).match == second.previous_index);
  CHECK(node.progress_of(recipient).next > node.progress_of(recipient).match);
  // The missing entries are sent immediately, and no data loss is reported.
  CHECK_FALSE(node.effects.input_error.has_value());
  const auto retry = node.only_sent<append_request>(recipient);
  CHECK(retry.previous_index == second.previous_index);
  CHECK_FALSE(retry.entries.empty());
}

TEST_CASE("a retry to a follower with an unknown match index does not send the whole log") {
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1, 1, 1}));
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {}});
  const auto first = node.only_sent<append_request>(1);
  REQUIRE(first.previous_index == log_index{3});
  do
    node.time_out();
  while (node.sent<append_request>(1).empty());
  CHECK(node.only_sent<append_request>(1).previous_index == log_index{3});
  CHECK(node.only_sent<append_request>(1).entries.size() == 1);
  // The delayed first response still provides the conflict index.
  node.receive(1, make_rejected(2, first.sequence.value, 0, 3));
  CHECK(node.only_sent<append_request>(1).previous_index == log_index{2});
}

// ---- the commit rule

TEST_CASE("pitfall 14: a new leader commits inherited entries through a no-op of its own term") {
  // Figure 8: entry 2 of term 2 is not committed merely because a majority has it.
  core_fixture node(3, {}, make_stored_state(2, no_replica, {1, 2}));
  node.campaign();
  node.receive(1, vote_reply{{3}, true, {}});
  const auto first = node.only_sent<append_request>(1);
  REQUIRE(first.entries.size() == 1);
  CHECK(first.entries.front()->term == term_number{3});
  CHECK(std::holds_alternative<raft::no_op>(first.entries.front()->payload));
  node.receive(1, make_accepted(3, first.sequence.value, 2));
  CHECK(node->commit_index() == log_index{0});
  node.receive(1, make_accepted(3, first.sequence.value, 3));
  CHECK(node->commit_index() == log_index{3});
  CHECK(node.effects.committed.size() == 3);
}

TEST_CASE("pitfall 15: log backtracking takes one probe per term, not per entry") {
  std::vector<std::uint64_t> leader_terms(20, 1);
  std::vector<std::uint64_t> follower_terms(20, 1);
  leader_terms.insert(leader_terms.end(), 100, 6);
  for (const std::uint64_t term : {2, 3, 4})
    follower_terms.insert(follower_terms.end(), 40, term);
  core_fixture leader(3, {}, make_stored_state(6, no_replica, leader_terms));
  core_fixture follower(3, {}, make_stored_state(6, no_replica, follower_terms));
  leader.campaign();
  leader.receive(1, vote_reply{{7}, true, {}});
  int probes = 0;
  while (leader.progress_of(1).match < leader->log().last_index()) {
    REQUIRE(++probes <= 5);
    const auto sent = leader.only_sent<append_request>(1);
    follower.receive(0 + 2, sent); // both fixtures have id 0, so the leader appears as replica 2
    if (const auto rejected = follower.sent<append_rejected>(2); !rejected.empty())
      leader.receive(1, rejected.front());
    else
      leader.receive(1, follower.only_sent<append_accepted>(2));
  }
  CHECK(follower->log().last_index() == leader->log().last_index());
  CHECK(follower->log().term_at({21}) == term_number{6});
}

TEST_CASE("pitfall 15: backtracking resumes after the leader's last entry of the conflicting term") {
  core_fixture node(3, {}, make_stored_state(4, no_replica, {1, 1, 1, 2, 2, 4, 4, 4}));
  node.campaign();
  node.receive(1, vote_reply{{5}, true, {}});
  const auto first = node.only_sent<append_request>(1);
  node.receive(1, make_rejected(5, first.sequence.value, 2, 4)); // the follower's term 2 starts at index 4
  CHECK(node.only_sent<append_request>(1).previous_index == log_index{5});
}

// ---- durability

TEST_CASE("pitfall 16: votes and acknowledgements are sent only after they are persisted") {
  core_fixture node;
  SUBCASE("a vote") { node.receive(1, make_vote_request(1, {})); }
  SUBCASE("a candidate's vote for itself") { node.campaign(); }
  SUBCASE("stored entries") { node.receive(1, make_append(1, 1, {}, 0, entries_with_terms({1}))); }
  SUBCASE("an installed snapshot") { node.receive(1, make_chunk(1, 1, {5, 1}, 0, "state", true)); }
  CHECK(node.effects.send_now.empty());
  CHECK_FALSE(node.effects.send_after_persist.empty());
  CHECK(node.effects.write.hard_state.has_value());
}

TEST_CASE("pitfall 16: an acknowledgement waits for all earlier writes") {
  raft::durability_gate gate;
  const auto earlier = gate.next_write();
  // This step wrote nothing, but the acknowledged entries are not durable yet.
  CHECK(gate.hold({{id_of(1), make_accepted(1, 1, 1)}}).empty());
  const auto later = gate.next_write();
  CHECK(gate.hold({{id_of(2), make_accepted(1, 2, 2)}}).empty());
  CHECK(gate.release(earlier).size() == 1);
  CHECK(gate.hold({{id_of(3), make_accepted(1, 3, 2)}}).empty());
  CHECK(gate.release(later).size() == 2);
  CHECK(gate.hold({{id_of(1), make_accepted(1, 4, 2)}}).size() == 1);
}

TEST_CASE("pitfall 16: a write completion is ignored if the entry was overwritten") {
  core_fixture node;
  node.auto_persist = false;
  node.receive(1, make_append(1, 1, {}, 0, entries_with_terms({1, 1, 1})));
  node.receive(2, make_append(2, 1, {1, 1}, 0, {make_log_entry(2, 2), make_log_entry(2, 3)}));
  node.step(raft::stored{{3}, {1}});
  CHECK(node->stored_index() == log_index{0});
  node.step(raft::stored{{3}, {2}});
  CHECK(node->stored_index() == log_index{3});
}

TEST_CASE("pitfall 16: a leader counts itself only for durable entries") {
  core_fixture node;
  node.become_leader();
  node.auto_persist = false;
  node.propose("a");
  node.accept({1, 2}); // only one of them received the entry
  CHECK(node->commit_index() == log_index{1});
  node.step(raft::stored{{2}, {1}});
  CHECK(node->commit_index() == log_index{2});
}

// ---- backpressure

TEST_CASE("pitfall 17: a leader rejects proposals beyond its limits") {
  raft::options opts;
  opts.max_append_bytes = 1'024;
  opts.max_uncommitted_entries = 3;
  opts.max_uncommitted_bytes = 1'500;
  core_fixture node(3, opts);
  node.become_leader();
  const auto outcome = [&] {
    REQUIRE(node.effects.outcomes.size() == 1);
    return node.effects.outcomes.front().reason;
  };
  SUBCASE("in entries") {
    for (int i = 0; i < 3; ++i) {
      node.propose("fits");
      CHECK(outcome() == raft::reject_reason::none);
    }
  }
  SUBCASE("in bytes") {
    node.propose("fits", 1'000);
    CHECK(outcome() == raft::reject_reason::none);
    node.propose("does not fit", 1'000);
  }
  if (outcome() == raft::reject_reason::none)
    node.propose("one too many");
  CHECK(outcome() == raft::reject_reason::busy);
  node.accept({1, 2});
  node.propose("fits again");
  CHECK(outcome() == raft::reject_reason::none);
  node.propose("too large", 1'025);
  CHECK(outcome() == raft::reject_reason::too_large);
}

TEST_CASE("a batch with a base is appended exactly there, or rejected from the first misfit on") {
  using enum raft::reject_reason;
  core_fixture node;
  node.become_leader();
  node.step(raft::propose{{make_put("first")}, raft::proposal_base{{1}, node->term(), {500}}});
  const raft::proposal_base end{node->log().last_index(), node->term(), {600}};
  const auto reasons = [&](const raft::proposal_base& base, std::size_t first_bytes = 100) {
    const auto& outcomes =
        node.step(raft::propose{{make_put("a", "c", first_bytes), make_put("b")}, base}).outcomes;
    return std::pair(outcomes.at(0).reason, outcomes.at(1).reason);
  };
  CHECK(reasons({{1}, end.term, end.time}) == std::pair(stale_base, stale_base));
  CHECK(node.effects.outcomes.at(0).index == end.index);
  CHECK(reasons({end.index, {end.term.value + 1}, end.time}) == std::pair(stale_base, stale_base));
  CHECK(reasons({end.index, end.term, {499}}) == std::pair(stale_base, stale_base));
  CHECK(reasons(end, 100'000) == std::pair(too_large, stale_base));
  CHECK(reasons(end) == std::pair(none, none));
  CHECK(node.effects.write.entries.at(1)->index == end.index + 2);
  CHECK(node.effects.write.entries.at(1)->time == end.time);
}

TEST_CASE("pitfall 17: configuration entries count as uncommitted bytes until they commit") {
  core_fixture node;
  node.become_leader();
  CHECK(node->as_leader()->uncommitted_bytes == 0);
  node.step(raft::reconfigure{voters(4)});
  CHECK(node->as_leader()->uncommitted_bytes == raft::encoded_bytes(voters(4)));
  node.propose("a");
  node.receive(1, make_accepted(1, 1, 2));
  node.receive(2, make_accepted(1, 2, 2));
  REQUIRE(node->commit_index() == log_index{2});
  CHECK(node->as_leader()->uncommitted_bytes == 100);
}

TEST_CASE("pitfall 17: in-flight appends per follower are bounded") {
  raft::options opts;
  opts.max_inflight_messages = 4;
  core_fixture node(2, opts);
  node.become_leader();
  for (int i = 0; i < 20; ++i)
    node.propose("a");
  CHECK(node.progress_of(1).inflights.size() == 4);
  CHECK(node.sent() == 0);
  node.accept({1}); // acknowledging the last append covers the earlier ones
  CHECK(node.progress_of(1).inflights.size() == 1);
  CHECK(node.only_sent<append_request>(1).entries.size() == 16);
}

TEST_SUITE_END();

TEST_CASE("a stored log with an oversized entry is rejected") {
  auto recovered = make_stored_state(1, no_replica, {1, 1});
  recovered.entries.push_back(
      std::make_shared<raft::entry>(raft::entry{{1}, {3}, make_put("a", "c", 70'000)}));
  CHECK_THROWS_WITH_AS(core_fixture(3, {}, recovered), doctest::Contains("entry 3 takes 70000 bytes"),
                       invariant_violation);
}
