// Log replication and the commit rule (sections 5.3 and 5.4.2).

#include "protocol/invariant.hpp"
#include "test/support/lone_core.hpp"

using namespace troupe;
using namespace troupe::test;

TEST_SUITE_BEGIN("replication");

// ---- follower

TEST_CASE("pitfall 10: stale, short, duplicated and reordered appends leave the log unchanged") {
  lone_core c;
  const auto all = entries_of_terms({1, 1, 1, 1});
  c.hear(1, append_of(1, 3, {}, 0, all));
  REQUIRE(c->log().last_index() == log_index{4});
  SUBCASE("an old heartbeat") { c.hear(1, append_of(1, 1, {1, 1}, 0)); }
  SUBCASE("a shorter message") { c.hear(1, append_of(1, 1, {}, 0, {all[0]})); }
  SUBCASE("entries from the middle") { c.hear(1, append_of(1, 2, {1, 1}, 0, {all[1], all[2]})); }
  SUBCASE("a duplicate") { c.hear(1, append_of(1, 3, {}, 0, all)); }
  CHECK(c->log().last_index() == log_index{4});
  CHECK(c.last.write.empty());
  CHECK(c.sent<append_accepted>(1).size() == 1);
}

TEST_CASE("pitfall 10: a conflict truncates the log from the conflicting entry") {
  lone_core c(3, {}, stored_of(1, nobody, {1, 1, 1, 1}));
  c.hear(1, append_of(2, 1, {2, 1}, 0, {entry_of(2, 3)}));
  CHECK(c->log().last_index() == log_index{3});
  CHECK(c->log().term_at({3}) == term_number{2});
  CHECK(c.last.write.truncate_behind == log_index{2});
}

TEST_CASE("pitfall 11: a follower commits only entries that the append proved to match") {
  // Entries 4 and 5 come from an old leader, and may not match the new leader's log.
  lone_core c(3, {}, stored_of(1, nobody, {1, 1, 1, 1, 1}));
  SUBCASE("a heartbeat") { c.hear(1, append_of(2, 1, {3, 1}, 5)); }
  SUBCASE("an append") { c.hear(1, append_of(2, 1, {2, 1}, 5, {entry_of(1, 3)})); }
  CHECK(c->commit_index() == log_index{3});
  CHECK(c.answer<append_accepted>(1).match == log_index{3});
}

TEST_CASE("pitfall 11: a follower's commit index does not exceed the leader's") {
  lone_core c;
  c.hear(1, append_of(1, 1, {}, 2, entries_of_terms({1, 1, 1})));
  CHECK(c->commit_index() == log_index{2});
}

TEST_CASE("a commit notice applies only to entries matched in the current term") {
  lone_core c(3, {}, stored_of(1, nobody, {1, 1, 1, 1, 1}));
  c.hear(1, append_of(2, 1, {3, 1}, 0));
  c.hear(1, commit_notice{{2}, {5}});
  CHECK(c->commit_index() == log_index{3});
  SUBCASE("a match with an earlier leader does not count") {
    c.hear(2, append_of(3, 1, {1, 1}, 0));
    c.hear(2, append_of(3, 2, {4, 1}, 0));
    c.hear(1, append_of(4, 1, {1, 1}, 0));
    c.hear(1, commit_notice{{4}, {4}});
    CHECK(c->commit_index() == log_index{3});
  }
}

// ---- follower progress

TEST_CASE("pitfall 12: match only grows, and next stays above it") {
  lone_core c(3, {}, stored_of(1, nobody, {1, 1, 1}));
  c.lead();
  REQUIRE(c.progress_of(1).match == log_index{4});
  c.hear(1, accepted_of(2, 1, 2));
  CHECK(c.progress_of(1).match == log_index{4});
  CHECK(c.progress_of(1).next == log_index{5});
}

TEST_CASE("pitfall 13: an old rejection does not move next back") {
  lone_core c(3, {}, stored_of(1, nobody, {1, 1, 1}));
  c.campaign();
  c.hear(1, vote_reply{{2}, true, {}});
  const auto first = c.answer<append_request>(1);
  c.hear(1, rejected_of(2, first.sequence.value, 0, 1));
  REQUIRE(c.answer<append_request>(1).previous_index == log_index{0});
  c.accept({1});
  REQUIRE(c.progress_of(1).match == log_index{4});
  c.hear(1, rejected_of(2, first.sequence.value, 0, 1));
  CHECK(c.progress_of(1).next == log_index{5});
  CHECK(c.sent<append_request>(1).empty());
}

TEST_CASE("pitfall 13: the rejection of a reordered append resumes from the match index") {
  lone_core c(3);
  c.lead();
  c.propose("a");
  c.propose("b");
  const auto busy = c.progress_of(1).flights.empty() ? 2U : 1U;
  // The second append overtook the first and was rejected. The responses are reordered too.
  c.propose("c");
  const auto& p = c.progress_of(busy);
  REQUIRE(p.flights.size() >= 2);
  const auto first = p.flights.front();
  const auto second = p.flights.back();
  c.hear(busy, accepted_of(1, first.sequence.value, second.previous_index.value));
  c.hear(busy, rejected_of(1, second.sequence.value, 0, first.previous_index.value + 1));
  CHECK(c.progress_of(busy).match == second.previous_index);
  CHECK(c.progress_of(busy).next > c.progress_of(busy).match);
  // The missing entries are sent immediately, and no data loss is reported.
  CHECK_FALSE(c.last.refused_input.has_value());
  const auto again = c.answer<append_request>(busy);
  CHECK(again.previous_index == second.previous_index);
  CHECK_FALSE(again.entries.empty());
}

TEST_CASE("a retry to a follower with an unknown match index does not send the whole log") {
  lone_core c(3, {}, stored_of(1, nobody, {1, 1, 1}));
  c.campaign();
  c.hear(1, vote_reply{{2}, true, {}});
  const auto first = c.answer<append_request>(1);
  REQUIRE(first.previous_index == log_index{3});
  do
    c.time_out();
  while (c.sent<append_request>(1).empty());
  CHECK(c.answer<append_request>(1).previous_index == log_index{3});
  CHECK(c.answer<append_request>(1).entries.size() == 1);
  // The delayed first response still provides the conflict index.
  c.hear(1, rejected_of(2, first.sequence.value, 0, 3));
  CHECK(c.answer<append_request>(1).previous_index == log_index{2});
}

// ---- the commit rule

TEST_CASE("pitfall 14: a new leader commits inherited entries through a no-op of its own term") {
  // Figure 8: entry 2 of term 2 is not committed merely because a majority has it.
  lone_core c(3, {}, stored_of(2, nobody, {1, 2}));
  c.campaign();
  c.hear(1, vote_reply{{3}, true, {}});
  const auto first = c.answer<append_request>(1);
  REQUIRE(first.entries.size() == 1);
  CHECK(first.entries.front()->term == term_number{3});
  CHECK(std::holds_alternative<raft::no_op>(first.entries.front()->payload));
  c.hear(1, accepted_of(3, first.sequence.value, 2));
  CHECK(c->commit_index() == log_index{0});
  c.hear(1, accepted_of(3, first.sequence.value, 3));
  CHECK(c->commit_index() == log_index{3});
  CHECK(c.last.committed.size() == 3);
}

TEST_CASE("pitfall 15: log backtracking takes one probe per term, not per entry") {
  std::vector<std::uint64_t> leading(20, 1);
  std::vector<std::uint64_t> following(20, 1);
  leading.insert(leading.end(), 100, 6);
  for (const std::uint64_t term : {2, 3, 4})
    following.insert(following.end(), 40, term);
  lone_core l(3, {}, stored_of(6, nobody, leading));
  lone_core f(3, {}, stored_of(6, nobody, following));
  l.campaign();
  l.hear(1, vote_reply{{7}, true, {}});
  int probes = 0;
  while (l.progress_of(1).match < l->log().last_index()) {
    REQUIRE(++probes <= 5);
    const auto sent = l.answer<append_request>(1);
    f.hear(0 + 2, sent); // both fixtures have id 0, so the leader appears as replica 2
    if (const auto rejected = f.sent<append_rejected>(2); !rejected.empty())
      l.hear(1, rejected.front());
    else
      l.hear(1, f.answer<append_accepted>(2));
  }
  CHECK(f->log().last_index() == l->log().last_index());
  CHECK(f->log().term_at({21}) == term_number{6});
}

TEST_CASE("pitfall 15: backtracking resumes after the leader's last entry of the conflicting term") {
  lone_core c(3, {}, stored_of(4, nobody, {1, 1, 1, 2, 2, 4, 4, 4}));
  c.campaign();
  c.hear(1, vote_reply{{5}, true, {}});
  const auto first = c.answer<append_request>(1);
  c.hear(1, rejected_of(5, first.sequence.value, 2, 4)); // the follower's term 2 starts at index 4
  CHECK(c.answer<append_request>(1).previous_index == log_index{5});
}

// ---- durability

TEST_CASE("pitfall 16: votes and acknowledgements are sent only after they are persisted") {
  lone_core c;
  SUBCASE("a vote") { c.hear(1, vote_of(1, {})); }
  SUBCASE("a candidate's vote for itself") { c.campaign(); }
  SUBCASE("stored entries") { c.hear(1, append_of(1, 1, {}, 0, entries_of_terms({1}))); }
  SUBCASE("an installed snapshot") { c.hear(1, piece_of(1, 1, {5, 1}, 0, "state", true)); }
  CHECK(c.last.send_now.empty());
  CHECK_FALSE(c.last.send_once_stored.empty());
  CHECK(c.last.write.hard_state.has_value());
}

TEST_CASE("pitfall 16: an acknowledgement waits for all earlier writes") {
  raft::store_gate gate;
  const auto earlier = gate.next_write();
  // This step wrote nothing, but the acknowledged entries are not durable yet.
  CHECK(gate.hold({{id_of(1), accepted_of(1, 1, 1)}}).empty());
  const auto later = gate.next_write();
  CHECK(gate.hold({{id_of(2), accepted_of(1, 2, 2)}}).empty());
  CHECK(gate.release(earlier).size() == 1);
  CHECK(gate.hold({{id_of(3), accepted_of(1, 3, 2)}}).empty());
  CHECK(gate.release(later).size() == 2);
  CHECK(gate.hold({{id_of(1), accepted_of(1, 4, 2)}}).size() == 1);
}

TEST_CASE("pitfall 16: a write completion is ignored if the entry was overwritten") {
  lone_core c;
  c.stores = false;
  c.hear(1, append_of(1, 1, {}, 0, entries_of_terms({1, 1, 1})));
  c.hear(2, append_of(2, 1, {1, 1}, 0, {entry_of(2, 2), entry_of(2, 3)}));
  c.step(raft::stored{{3}, {1}});
  CHECK(c->stored_index() == log_index{0});
  c.step(raft::stored{{3}, {2}});
  CHECK(c->stored_index() == log_index{3});
}

TEST_CASE("pitfall 16: a leader counts itself only for durable entries") {
  lone_core c;
  c.lead();
  c.stores = false;
  c.propose("a");
  c.accept({1, 2}); // only one of them received the entry
  CHECK(c->commit_index() == log_index{1});
  c.step(raft::stored{{2}, {1}});
  CHECK(c->commit_index() == log_index{2});
}

// ---- backpressure

TEST_CASE("pitfall 17: a leader rejects proposals beyond its limits") {
  raft::options o;
  o.max_append_bytes = 1'024;
  o.max_uncommitted_entries = 3;
  o.max_uncommitted_bytes = 1'500;
  lone_core c(3, o);
  c.lead();
  const auto outcome = [&] {
    REQUIRE(c.last.outcomes.size() == 1);
    return c.last.outcomes.front().refusal;
  };
  SUBCASE("in entries") {
    for (int i = 0; i < 3; ++i) {
      c.propose("fits");
      CHECK(outcome() == raft::refusal::none);
    }
  }
  SUBCASE("in bytes") {
    c.propose("fits", 1'000);
    CHECK(outcome() == raft::refusal::none);
    c.propose("does not fit", 1'000);
  }
  if (outcome() == raft::refusal::none)
    c.propose("one too many");
  CHECK(outcome() == raft::refusal::busy);
  c.accept({1, 2});
  c.propose("fits again");
  CHECK(outcome() == raft::refusal::none);
  c.propose("too large", 1'025);
  CHECK(outcome() == raft::refusal::too_large);
}

TEST_CASE("pitfall 17: configuration entries count as uncommitted bytes until they commit") {
  lone_core c;
  c.lead();
  CHECK(c->as_leader()->uncommitted_bytes == 0);
  c.step(raft::reconfigure{voters(4)});
  CHECK(c->as_leader()->uncommitted_bytes == raft::encoded_bytes(voters(4)));
  c.propose("a");
  c.hear(1, accepted_of(1, 1, 2));
  c.hear(2, accepted_of(1, 2, 2));
  REQUIRE(c->commit_index() == log_index{2});
  CHECK(c->as_leader()->uncommitted_bytes == 100);
}

TEST_CASE("pitfall 17: in-flight appends per follower are bounded") {
  raft::options o;
  o.window_messages = 4;
  lone_core c(2, o);
  c.lead();
  for (int i = 0; i < 20; ++i)
    c.propose("a");
  CHECK(c.progress_of(1).flights.size() == 4);
  CHECK(c.sent() == 0);
  c.accept({1}); // acknowledging the last append covers the earlier ones
  CHECK(c.progress_of(1).flights.size() == 1);
  CHECK(c.answer<append_request>(1).entries.size() == 16);
}

TEST_SUITE_END();

TEST_CASE("a stored log with an oversized entry is rejected") {
  auto found = stored_of(1, nobody, {1, 1});
  found.entries.push_back(std::make_shared<raft::entry>(raft::entry{{1}, {3}, put_of("a", "c", 70'000)}));
  CHECK_THROWS_WITH_AS(lone_core(3, {}, found), doctest::Contains("entry 3 takes 70000 bytes"),
                       broken_invariant);
}
