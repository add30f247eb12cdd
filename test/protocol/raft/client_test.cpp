// Proposal outcomes, and which replica replies to clients. Deduplication (pitfall 22) belongs to the state
// machine, and is tested in test/actors/state/.

#include "protocol/invariant.hpp"
#include "protocol/request_entry.hpp"
#include "test/support/core_fixture.hpp"

namespace troupe::test::client_test {

using raft::reject_reason;
using raft::role_kind;

TEST_SUITE_BEGIN("clients");

TEST_CASE("pitfall 22: a retried request is appended again with the same id, in arrival order") {
  core_fixture node(1);
  node.become_leader();
  node.step(raft::propose{{make_put("1"), make_put("2"), make_put("1")}});
  std::vector<std::string> mids;
  for (const auto& entry : node.effects.committed)
    mids.push_back(decode_request(*entry).value().id.mid);
  CHECK(mids == std::vector<std::string>{"1", "2", "1"});
}

// ---- no request is dropped silently

TEST_CASE("pitfall 23: every proposal gets an outcome, in order") {
  core_fixture node;
  node.step(raft::propose{{make_put("a"), make_put("b")}});
  REQUIRE(node.effects.outcomes.size() == 2);
  CHECK(node.effects.outcomes[0].reason == reject_reason::not_leader);
  CHECK(node.effects.outcomes[1].reason == reject_reason::not_leader);
  node.become_leader();
  node.step(raft::propose{{make_put("a"), make_put("b")}});
  REQUIRE(node.effects.outcomes.size() == 2);
  CHECK(node.effects.outcomes[0].reason == reject_reason::none);
  CHECK(node.effects.outcomes[0].index == log_index{2});
  CHECK(node.effects.outcomes[1].index == log_index{3});
  CHECK(node.effects.outcomes[1].term == term_number{1});
  node.step(raft::transfer_leadership{id_of(1)});
  node.propose("c");
  REQUIRE(node.effects.outcomes.size() == 1);
  CHECK(node.effects.outcomes[0].reason == reject_reason::transferring);
}

TEST_CASE("pitfall 23: the proposals of one step share an append") {
  core_fixture node;
  node.become_leader();
  node.step(raft::propose{{make_put("a"), make_put("b"), make_put("c")}});
  CHECK(node.sent() == 1);
  const auto to_one = node.sent<append_request>(1);
  CHECK((to_one.empty() ? node.only_sent<append_request>(2) : to_one.front()).entries.size() == 3);
}

TEST_CASE("pitfall 23: pending reads are rejected once when the leader steps down") {
  raft::options opts;
  opts.lease = 0ms;
  core_fixture node(3, opts);
  node.become_leader();
  node.step(raft::read_index{{1}});
  node.step(raft::read_index{{2}});
  SUBCASE("higher term") { node.receive(1, make_append(2, 1, {}, 0)); }
  SUBCASE("quorum lost") {
    node.advance(10s);
    node.step(raft::deadline_passed{});
  }
  REQUIRE(node->role() == role_kind::follower);
  REQUIRE(node.effects.rejected_reads.size() == 2);
  CHECK(node.effects.rejected_reads[0].id == 1);
  CHECK(node.effects.rejected_reads[1].id == 2);
  CHECK(node.effects.rejected_reads[0].reason == reject_reason::not_leader);
  node.step(raft::deadline_passed{});
  CHECK(node.effects.rejected_reads.empty());
}

TEST_CASE("pitfall 23: a read is rejected immediately on a follower or when the queue is full") {
  raft::options opts;
  opts.lease = 0ms;
  opts.max_pending_reads = 2;
  core_fixture node(3, opts);
  node.step(raft::read_index{{1}});
  REQUIRE(node.effects.rejected_reads.size() == 1);
  CHECK(node.effects.rejected_reads[0].reason == reject_reason::not_leader);
  node.become_leader();
  node.step(raft::read_index{{2}});
  node.step(raft::read_index{{3}});
  CHECK(node.effects.rejected_reads.empty());
  node.step(raft::read_index{{4}});
  REQUIRE(node.effects.rejected_reads.size() == 1);
  CHECK(node.effects.rejected_reads[0].id == 4);
  CHECK(node.effects.rejected_reads[0].reason == reject_reason::busy);
}

TEST_CASE("pitfall 23: stepping down and truncating an entry are reported in the effects") {
  core_fixture node;
  node.become_leader();
  node.propose("never committed");
  node.receive(1, make_append(2, 1, {1, 1}, 0, {make_log_entry(2, 2, "another")}));
  REQUIRE(node.effects.soft_state.has_value());
  CHECK(node.effects.soft_state->role == role_kind::follower);
  CHECK(node.effects.soft_state->leader == id_of(1));
  CHECK(node.effects.write.truncate_after == log_index{1});
}

// ---- which replica replies

TEST_CASE("only the leader replies for committed entries") {
  core_fixture node;
  node.become_leader();
  node.propose("a");
  node.accept({1, 2});
  CHECK(node.effects.committed.size() == 1);
  CHECK(node.effects.reply_to_clients);
  core_fixture follower;
  follower.receive(1, make_append(1, 1, {}, 2, entries_with_terms({1, 1})));
  CHECK(follower.effects.committed.size() == 2);
  CHECK_FALSE(follower.effects.reply_to_clients);
}

TEST_CASE("a new leader replies for inherited entries above its voters' commit index") {
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1, 1, 1}));
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {2}});
  REQUIRE(node->role() == role_kind::leader);
  CHECK(node.effects.committed.size() == 2);
  CHECK_FALSE(node.effects.reply_to_clients);
  node.accept({1});
  CHECK(node.effects.committed.size() == 2);
  CHECK(node.effects.committed.front()->index == log_index{3});
  CHECK(node.effects.reply_to_clients);
}

TEST_CASE("a late vote still advances the commit index without duplicate replies") {
  core_fixture node(5, {}, make_stored_state(1, no_replica, {1, 1, 1}));
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {}});
  node.receive(2, vote_reply{{2}, true, {}});
  REQUIRE(node->role() == role_kind::leader);
  REQUIRE(node->commit_index() == log_index{});
  node.receive(3, vote_reply{{2}, true, {3}});
  CHECK(node.effects.committed.size() == 3);
  CHECK_FALSE(node.effects.reply_to_clients);
  node.accept({1, 2});
  CHECK(node.effects.committed.size() == 1);
  CHECK(node.effects.reply_to_clients);
}

TEST_CASE("the first step applies recovered committed entries without replies") {
  auto recovered = make_stored_state(1, no_replica, {1, 1, 1});
  recovered.commit = {2};
  core_fixture node(3, {}, recovered);
  CHECK(node->commit_index() == log_index{});
  node.step(raft::deadline_passed{});
  REQUIRE(node.effects.committed.size() == 2);
  CHECK(node.effects.committed.back()->index == log_index{2});
  CHECK_FALSE(node.effects.reply_to_clients);
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {}});
  node.accept({1});
  REQUIRE(node.effects.committed.size() == 2); // entry 3, whose client may still be waiting, and the no-op
  CHECK(node.effects.committed.front()->index == log_index{3});
  CHECK(node.effects.reply_to_clients);
}

TEST_CASE("recovered committed entries are not applied on top of a snapshot that covers them") {
  auto recovered = make_stored_state(1, no_replica, {1, 1, 1});
  recovered.commit = {2};
  core_fixture node(3, {}, recovered);
  node.auto_persist = false;
  node.receive(1, make_chunk(1, 1, {5, 1}, 0, "state", true)); // the very first step
  CHECK(node.effects.committed.size() == 2);
  CHECK(node.effects.install_snapshot == nullptr);
  node.step(raft::stored{{3}, {1}, {}, node.staged});
  REQUIRE(node.effects.install_snapshot != nullptr);
  CHECK(node.effects.install_snapshot->last_index == log_index{5});
  CHECK(node.effects.committed.empty());
  CHECK(node->commit_index() == log_index{5});
}

TEST_CASE("the commit index is persisted only along with other writes") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0, entries_with_terms({1, 1})));
  CHECK(node.effects.write.commit == log_index{});
  node.receive(1, make_append(1, 2, {2, 1}, 2));
  CHECK(node.effects.committed.size() == 2);
  CHECK(node.effects.write.empty());
  node.receive(1, make_append(1, 3, {2, 1}, 2, {make_log_entry(1, 3)}));
  CHECK(node.effects.write.commit == log_index{2});
}

TEST_CASE("a stored commit index past the end of the log is rejected") {
  auto recovered = make_stored_state(1, no_replica, {1, 1});
  recovered.commit = {3};
  CHECK_THROWS_AS(core_fixture(3, {}, recovered), invariant_violation);
}

TEST_CASE("a vote carries the voter's commit index") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 2, entries_with_terms({1, 1, 1})));
  node.advance(node->settings().election_timeout_min);
  node.receive(2, make_vote_request(2, {3, 1}));
  CHECK(node.only_sent<vote_reply>(2).commit == log_index{2});
}

TEST_CASE("the crash of a briefly idle leader causes no duplicate replies") {
  for (const std::size_t size : {3U, 5U}) {
    CAPTURE(size);
    core_cluster group(size);
    const auto first = group.elect(); // only the first leader may leave a commit unannounced
    group.run_for(2s);
    group.crash(first);
    const auto leader = group.elect();
    group.restart(first);
    group.run_for(2s);
    group.step(leader, raft::propose{{make_put("once")}});
    group.run_for(group.core(leader).settings().commit_notice_delay + 10ms);
    REQUIRE(group[leader].replied.back()->index == group.core(leader).log().last_index());
    const auto last = group.core(leader).log().last_index();
    group.crash(leader);
    std::vector<std::size_t> replied_before(size);
    for (std::size_t i = 0; i < size; ++i)
      replied_before[i] = group[i].replied.size();
    const auto next = group.elect();
    CHECK(group.core(next).commit_index() > last);
    CHECK(std::none_of(group[next].replied.begin() + static_cast<std::ptrdiff_t>(replied_before[next]),
                       group[next].replied.end(), [&](const auto& entry) { return entry->index <= last; }));
  }
}

TEST_SUITE_END();

} // namespace troupe::test::client_test
