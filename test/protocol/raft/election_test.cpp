// Elections and terms (sections 5.2 and 5.4.1, thesis 6.2 and 9.6). Pitfalls are numbered as in
// docs/internals/traps.md.

#include "test/support/lone_core.hpp"

using namespace troupe;
using namespace troupe::test;
using raft::role_kind;

TEST_SUITE_BEGIN("elections");

// ---- voting

TEST_CASE("pitfall 1: stepping down within a term keeps the vote") {
  SUBCASE("a candidate that receives an append in its term") {
    lone_core c;
    c.campaign();
    c.hear(1, append_of(1, 1, {}, 0));
    REQUIRE(c->role() == role_kind::follower);
  }
  SUBCASE("a leader that has lost its quorum") {
    lone_core c;
    c.lead();
    c.pass(10s);
    c.step(raft::deadline_passed{});
    REQUIRE(c->role() == role_kind::follower);
    // There is no leader contact, so only voted_for prevents a second vote.
    c.hear(2, vote_of(1, {9, 1}));
    CHECK_FALSE(c.answer<vote_reply>(2).granted);
  }
}

TEST_CASE("pitfall 1: a higher term clears the vote") {
  lone_core c;
  c.hear(1, vote_of(1, {}));
  REQUIRE(c->voted_for() == id_of(1));
  c.hear(2, vote_of(2, {}));
  CHECK(c.answer<vote_reply>(2).granted);
  CHECK(c->voted_for() == id_of(2));
}

TEST_CASE("a forged message cannot exhaust the terms") {
  lone_core c;
  constexpr auto most = std::uint64_t{1} << 32;
  c.hear(1, vote_of(most + 1, {}));
  CHECK(c->term() == term_number{0});
  c.hear(1, vote_of(most, {}));
  CHECK(c->term() == term_number{most});
  c.hear(2, append_of(2 * most + 1, 1, {}, 0));
  CHECK(c->term() == term_number{most});
}

TEST_CASE("pitfall 2: a restart restores the term, vote and log") {
  lone_core c(3, {}, stored_of(5, id_of(1), {1, 1, 4}));
  CHECK(c->term() == term_number{5});
  CHECK(c->log().last_index() == log_index{3});
  CHECK(c->log().last_term() == term_number{4});
  c.hear(2, vote_of(5, {9, 5}));
  CHECK_FALSE(c.answer<vote_reply>(2).granted);
  c.hear(1, vote_of(5, {9, 5}));
  CHECK(c.answer<vote_reply>(1).granted);
}

TEST_CASE("pitfall 2: a restarted replica grants no vote for the minimum election timeout") {
  const raft::options o;
  raft::core c(id_of(0), voters(3), o, instant{5s}, stored_of(5, nobody));
  const auto early =
      c.step(instant{5s} + o.election_timeout_min - 1ns, raft::received{id_of(1), vote_of(6, {9, 5})});
  CHECK(early.send_once_stored.empty());
  CHECK(c.term() == term_number{5});
  const auto later =
      c.step(instant{5s} + o.election_timeout_min, raft::received{id_of(1), vote_of(6, {9, 5})});
  CHECK(c.voted_for() == id_of(1));
}

TEST_CASE("pitfall 3: a duplicated vote counts once") {
  lone_core c(5);
  c.time_out();
  for (int i = 0; i < 3; ++i)
    c.hear(1, pre_vote_reply{{0}, {1}, true});
  REQUIRE(c->role() == role_kind::pre_candidate);
  c.hear(2, pre_vote_reply{{0}, {1}, true});
  REQUIRE(c->role() == role_kind::candidate);
  for (int i = 0; i < 3; ++i)
    c.hear(1, vote_reply{{1}, true, {}});
  CHECK(c->role() == role_kind::candidate);
  c.hear(2, vote_reply{{1}, true, {}});
  CHECK(c->role() == role_kind::leader);
}

TEST_CASE("pitfall 4: within a term, a vote is granted again only to the same candidate") {
  lone_core c;
  for (int i = 0; i < 2; ++i) {
    c.hear(1, vote_of(1, {}));
    CHECK(c.answer<vote_reply>(1).granted);
  }
  c.hear(2, vote_of(1, {9, 1}));
  CHECK_FALSE(c.answer<vote_reply>(2).granted);
}

TEST_CASE("pitfall 5: a response from a stale term is ignored") {
  lone_core c;
  c.campaign();
  c.campaign();
  REQUIRE(c->term() == term_number{2});
  SUBCASE("a vote") {
    c.hear(1, vote_reply{{1}, true, {}});
    CHECK(c->role() == role_kind::candidate);
  }
  SUBCASE("a pre-vote for an earlier campaign") {
    c.pass(c->settings().election_timeout_max); // the election times out
    c.time_out();
    c.hear(1, pre_vote_reply{{1}, {2}, true});
    CHECK(c->role() == role_kind::pre_candidate);
    c.hear(1, pre_vote_reply{{1}, {3}, true});
    CHECK(c->role() == role_kind::candidate);
  }
  SUBCASE("an accepted append") {
    c.hear(1, vote_reply{{2}, true, {}});
    REQUIRE(c->role() == role_kind::leader);
    c.hear(1, accepted_of(1, 1, 1));
    CHECK(c.progress_of(1).match == log_index{0});
    CHECK(c->commit_index() == log_index{0});
  }
}

TEST_CASE("a candidate whose log is behind gets no vote") {
  lone_core c(3, {}, stored_of(3, nobody, {1, 3, 3}));
  c.hear(1, vote_of(4, {9, 2}));
  CHECK_FALSE(c.answer<vote_reply>(1).granted);
  c.hear(1, vote_of(5, {2, 3}));
  CHECK_FALSE(c.answer<vote_reply>(1).granted);
  c.hear(1, vote_of(6, {3, 3}));
  CHECK(c.answer<vote_reply>(1).granted);
}

// ---- the election timer

TEST_CASE("pitfall 6: leader contact or granting a vote resets the election timer") {
  lone_core c(3, {}, stored_of(3, nobody, {1, 1}));
  const auto before = c->next_deadline();
  c.pass(10ms + c->settings().election_timeout_max - c->settings().election_timeout_min);
  SUBCASE("an append from the leader") { c.hear(1, append_of(3, 1, {2, 1}, 0)); }
  SUBCASE("a mismatching append from the leader") { c.hear(1, append_of(3, 1, {7, 3}, 0)); }
  SUBCASE("a snapshot chunk") { c.hear(1, piece_of(3, 1, {7, 2}, 0, "half", false)); }
  SUBCASE("a granted vote") { c.hear(1, vote_of(4, {2, 1})); }
  CHECK(c->next_deadline() > before);
  CHECK(c->next_deadline() >= c.now() + c->settings().election_timeout_min);
}

TEST_CASE("pitfall 6: other messages do not reset the election timer") {
  lone_core c(3, {}, stored_of(3, id_of(1), {1, 1}));
  const auto before = c->next_deadline();
  c.pass(10ms);
  SUBCASE("an append from a stale term") { c.hear(1, append_of(2, 1, {2, 1}, 0)); }
  SUBCASE("a snapshot chunk from a stale term") { c.hear(1, piece_of(2, 1, {7, 2}, 0, "half", false)); }
  SUBCASE("a rejected vote") { c.hear(2, vote_of(3, {2, 1})); }
  SUBCASE("a higher-term vote request with an outdated log") { c.hear(2, vote_of(4, {1, 1})); }
  SUBCASE("a pre-vote") { c.hear(2, pre_vote_request{{4}, {2}, {1}}); }
  CHECK(c->next_deadline() == before);
}

TEST_CASE("pitfall 6: a reordered message does not count as leader contact") {
  lone_core c(3, {}, stored_of(3, nobody, {1, 1}));
  c.hear(1, append_of(3, 5, {2, 1}, 0));
  const auto deadline = c->next_deadline();
  const auto heard = c->leader_heard_at();
  c.pass(10ms);
  SUBCASE("an append") { c.hear(1, append_of(3, 4, {2, 1}, 0)); }
  SUBCASE("a duplicate append") { c.hear(1, append_of(3, 5, {2, 1}, 0)); }
  SUBCASE("a snapshot chunk") { c.hear(1, piece_of(3, 4, {7, 2}, 0, "half", false)); }
  SUBCASE("a commit notice, which has no sequence number") { c.hear(1, commit_notice{{3}, {1}}); }
  CHECK(c->next_deadline() == deadline);
  CHECK(c->leader_heard_at() == heard);
}

TEST_CASE("pitfall 6: a pre-candidate returns to its leader on a new message but not on a reordered one") {
  lone_core c;
  c.hear(1, append_of(1, 5, {}, 0));
  c.time_out();
  REQUIRE(c->role() == role_kind::pre_candidate);
  c.hear(1, append_of(1, 4, {}, 0));
  c.hear(1, commit_notice{{1}, {}});
  CHECK(c->role() == role_kind::pre_candidate);
  CHECK(c.sent() == 0);
  c.hear(1, append_of(1, 6, {}, 0));
  CHECK(c->known_leader() == id_of(1));
}

TEST_CASE("pitfall 7: a candidate steps down on any append of its own term, whether or not the log matches") {
  lone_core c;
  c.campaign();
  SUBCASE("matching log") { c.hear(1, append_of(1, 1, {}, 0)); }
  SUBCASE("mismatching log") {
    c.hear(1, append_of(1, 1, {7, 1}, 0));
    CHECK(c.sent<append_rejected>(1).size() == 1);
  }
  CHECK(c->role() == role_kind::follower);
  CHECK(c->known_leader() == id_of(1));
}

// ---- pre-vote

TEST_CASE("pitfall 8: a pre-candidate adopts the higher term of a pre-vote response") {
  lone_core ahead(3, {}, stored_of(7, nobody, {1}));
  ahead.hear(1, pre_vote_request{{3}, {5}, {2}});
  const auto reply = ahead.answer<pre_vote_reply>(1);
  CHECK_FALSE(reply.granted);
  CHECK(reply.term == term_number{7});

  lone_core behind(3, {}, stored_of(2, nobody, {1, 1, 2, 2, 2}));
  behind.time_out();
  behind.hear(1, reply);
  CHECK(behind->term() == term_number{7});
  behind.time_out();
  CHECK(behind.answer<pre_vote_request>(1).term == term_number{8});
}

TEST_CASE(
    "pitfall 8: an election succeeds when one replica has the longer log and the other the higher term") {
  pure_cluster c(2);
  // Replica 0 has the entries; replica 1 has lost several elections.
  c[0].disk = stored_of(2, nobody, {1, 1, 2});
  c[1].disk = stored_of(9, id_of(1), {1});
  c.restart(0);
  c.restart(1);
  CHECK(c.elect() == 0);
}

TEST_CASE("pre-vote requests wait for pending storage writes") {
  lone_core c;
  c.time_out();
  CHECK(c.last.send_now.empty());
  CHECK(c.sent<pre_vote_request>(1).size() == 1);
}

TEST_CASE("a pre-vote does not change the receiver's state") {
  lone_core c(3, {}, stored_of(3, nobody, {1}));
  c.hear(1, pre_vote_request{{4}, {1}, {1}});
  CHECK(c.answer<pre_vote_reply>(1).granted);
  CHECK(c->term() == term_number{3});
  CHECK(c->voted_for() == nobody);
  CHECK(c.last.write.empty());
}

TEST_CASE("a pre-vote rejection names the leader only within a heartbeat interval of contact") {
  lone_core c;
  c.hear(1, append_of(1, 1, {}, 0, {}));
  c.pass(c->settings().heartbeat_interval - 1ns);
  c.hear(2, pre_vote_request{{2}, {1}, {1}});
  CHECK(c.answer<pre_vote_reply>(2).hears == id_of(1));
  c.pass(1ns);
  c.hear(2, pre_vote_request{{2}, {1}, {1}});
  CHECK_FALSE(c.answer<pre_vote_reply>(2).granted);
  CHECK(c.answer<pre_vote_reply>(2).hears == nobody);
}

TEST_CASE("a pre-candidate reports a leader hint without becoming a follower") {
  lone_core c;
  c.hear(1, append_of(1, 1, {}, 0, {}));
  c.time_out();
  const auto say = [&](replica_id leader) { c.hear(2, pre_vote_reply{{1}, {2}, false, leader}); };
  say(id_of(1)); // first attempt: the leader may have just crashed
  CHECK_FALSE(c.last.leader_of_others.has_value());
  c.pass(c->settings().election_timeout_max);
  c.time_out();
  say(id_of(1));
  CHECK(c.last.leader_of_others == id_of(1));
  CHECK(c->role() == role_kind::pre_candidate);
  CHECK(c->known_leader() == nobody);
  say(id_of(7)); // not in this replica's configuration
  CHECK(c.last.leader_of_others == id_of(7));
  say(id_of(0)); // a hint that names this replica is stale
  CHECK_FALSE(c.last.leader_of_others.has_value());
  say(nobody);
  CHECK_FALSE(c.last.leader_of_others.has_value());
}

// ---- stepping down

TEST_CASE("pitfall 9: a leader that can send but not receive steps down") {
  pure_cluster c(3);
  const auto l = c.elect();
  c.lose = [&](const auto& m) { return m.to == id_of(l); };
  CHECK(c.run_until([&] { return c.core(l).role() != role_kind::leader; },
                    c.core(l).settings().election_timeout_max + 1ms));
}

TEST_CASE("pitfall 9: a leader whose storage stalls is replaced") {
  pure_cluster c(3);
  const auto l = c.elect();
  c[l].stalled = true;
  c.step(l, raft::propose{{put_of("never stored here")}});
  CHECK(c.run_until([&] { return c.core(l).role() != role_kind::leader; },
                    c.core(l).settings().election_timeout_max + 1ms));
  CHECK(c.run_until([&] { return c.leader() && *c.leader() != l; }));
}

TEST_CASE("a sole voter remains leader while its storage stalls") {
  pure_cluster c(1);
  const auto l = c.elect();
  c[l].stalled = true;
  c.step(l, raft::propose{{put_of("stored late")}});
  c.run_for(3 * c.core(l).settings().election_timeout_max);
  CHECK(c.core(l).role() == role_kind::leader);
}

TEST_CASE("pitfall 9: a leader in contact with a quorum remains leader") {
  pure_cluster c(3);
  const auto l = c.elect();
  c.lose = [&](const auto& m) { return m.to == id_of((l + 1) % 3); };
  c.run_for(60s);
  CHECK(c.core(l).role() == role_kind::leader);
  CHECK(c.observer().leaders().size() == 1);
}

TEST_CASE("pitfall 24: the known leader is cleared when an election starts") {
  lone_core c;
  c.hear(1, append_of(1, 1, {}, 0));
  REQUIRE(c->known_leader() == id_of(1));
  SUBCASE("election timeout") {
    c.time_out();
    CHECK(c->role() == role_kind::pre_candidate);
  }
  SUBCASE("leadership transfer") {
    c.hear(1, timeout_now{{1}});
    CHECK(c->role() == role_kind::candidate);
  }
  SUBCASE("higher term from a peer") {
    c.hear(2, append_rejected{{2}, {1}, {}, {}});
    CHECK(c->role() == role_kind::follower);
  }
  CHECK(c->known_leader() == nobody);
  REQUIRE(c.last.standing.has_value());
  CHECK(c.last.standing->leader == nobody);
}

// ---- message loss (section 5.1)

TEST_CASE("a candidate retries only unanswered vote requests, with backoff") {
  lone_core c(5);
  c.campaign();
  const auto began = c.now();
  c.hear(1, vote_reply{{1}, true, {}});
  c.hear(2, vote_reply{{1}, false, {}});
  c.time_out();
  const auto first = c.now() - began;
  CHECK(c.sent<vote_request>(1).empty());
  CHECK(c.sent<vote_request>(2).empty());
  CHECK(c.answer<vote_request>(3).term == term_number{1});
  CHECK(c.answer<vote_request>(4).term == term_number{1});
  const auto second_began = c.now();
  c.time_out();
  CHECK(c.now() - second_began == 2 * first);
  CHECK(c->term() == term_number{1});
  c.hear(3, vote_reply{{1}, true, {}});
  CHECK(c->role() == role_kind::leader);
}

TEST_CASE("pre-vote requests are retransmitted only during the first attempt") {
  lone_core c(3);
  c.time_out();
  REQUIRE(c->role() == role_kind::pre_candidate);
  const auto deadline = c.now() + c->settings().election_timeout_min;
  std::size_t again = 0;
  for (; c->next_deadline() < deadline; ++again) {
    c.time_out();
    CHECK(c.answer<pre_vote_request>(1).term == term_number{1});
  }
  CHECK(again >= 1);
  CHECK(again <= 3);
  // Later attempts send one request per election timeout.
  c.pass(c->settings().election_timeout_max);
  c.step(raft::deadline_passed{});
  CHECK(c.answer<pre_vote_request>(1).term == term_number{1});
  CHECK(c->next_deadline() >= c.now() + c->settings().election_timeout_min);
}

TEST_SUITE_END();
