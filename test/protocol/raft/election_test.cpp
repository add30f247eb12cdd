// Elections and terms (sections 5.2 and 5.4.1, thesis 6.2 and 9.6). Pitfalls are numbered as in
// docs/internals/pitfalls.md.

#include "test/support/core_fixture.hpp"

namespace troupe::test::election_test {

using raft::role_kind;

TEST_SUITE_BEGIN("elections");

// ---- voting

TEST_CASE("pitfall 1: stepping down within a term keeps the vote") {
  SUBCASE("a candidate that receives an append in its term") {
    core_fixture node;
    node.campaign();
    node.receive(1, make_append(1, 1, {}, 0));
    REQUIRE(node->role() == role_kind::follower);
  }
  SUBCASE("a leader that has lost its quorum") {
    core_fixture node;
    node.become_leader();
    node.advance(10s);
    node.step(raft::deadline_passed{});
    REQUIRE(node->role() == role_kind::follower);
    // There is no leader contact, so only voted_for prevents a second vote.
    node.receive(2, make_vote_request(1, {9, 1}));
    CHECK_FALSE(node.only_sent<vote_reply>(2).granted);
  }
}

TEST_CASE("pitfall 1: a higher term clears the vote") {
  core_fixture node;
  node.receive(1, make_vote_request(1, {}));
  REQUIRE(node->voted_for() == id_of(1));
  node.receive(2, make_vote_request(2, {}));
  CHECK(node.only_sent<vote_reply>(2).granted);
  CHECK(node->voted_for() == id_of(2));
}

TEST_CASE("a forged message cannot exhaust the terms") {
  core_fixture node;
  constexpr auto max_jump = std::uint64_t{1} << 32;
  node.receive(1, make_vote_request(max_jump + 1, {}));
  CHECK(node->term() == term_number{0});
  node.receive(1, make_vote_request(max_jump, {}));
  CHECK(node->term() == term_number{max_jump});
  node.receive(2, make_append(2 * max_jump + 1, 1, {}, 0));
  CHECK(node->term() == term_number{max_jump});
}

TEST_CASE("pitfall 2: a restart restores the term, vote and log") {
  core_fixture node(3, {}, make_stored_state(5, id_of(1), {1, 1, 4}));
  CHECK(node->term() == term_number{5});
  CHECK(node->log().last_index() == log_index{3});
  CHECK(node->log().last_term() == term_number{4});
  node.receive(2, make_vote_request(5, {9, 5}));
  CHECK_FALSE(node.only_sent<vote_reply>(2).granted);
  node.receive(1, make_vote_request(5, {9, 5}));
  CHECK(node.only_sent<vote_reply>(1).granted);
}

TEST_CASE("pitfall 2: a restarted replica grants no vote for the minimum election timeout") {
  const raft::options opts;
  raft::core node(id_of(0), voters(3), opts, instant{5s}, make_stored_state(5, no_replica));
  const auto early = node.step(instant{5s} + opts.election_timeout_min - 1ns,
                               raft::received{id_of(1), make_vote_request(6, {9, 5})});
  CHECK(early.send_after_persist.empty());
  CHECK(node.term() == term_number{5});
  const auto later = node.step(instant{5s} + opts.election_timeout_min,
                               raft::received{id_of(1), make_vote_request(6, {9, 5})});
  CHECK(node.voted_for() == id_of(1));
}

TEST_CASE("pitfall 3: a duplicated vote counts once") {
  core_fixture node(5);
  node.time_out();
  for (int i = 0; i < 3; ++i)
    node.receive(1, pre_vote_reply{{0}, {1}, true});
  REQUIRE(node->role() == role_kind::pre_candidate);
  node.receive(2, pre_vote_reply{{0}, {1}, true});
  REQUIRE(node->role() == role_kind::candidate);
  for (int i = 0; i < 3; ++i)
    node.receive(1, vote_reply{{1}, true, {}});
  CHECK(node->role() == role_kind::candidate);
  node.receive(2, vote_reply{{1}, true, {}});
  CHECK(node->role() == role_kind::leader);
}

TEST_CASE("pitfall 4: within a term, a vote is granted again only to the same candidate") {
  core_fixture node;
  for (int i = 0; i < 2; ++i) {
    node.receive(1, make_vote_request(1, {}));
    CHECK(node.only_sent<vote_reply>(1).granted);
  }
  node.receive(2, make_vote_request(1, {9, 1}));
  CHECK_FALSE(node.only_sent<vote_reply>(2).granted);
}

TEST_CASE("pitfall 5: a response from a stale term is ignored") {
  core_fixture node;
  node.campaign();
  node.campaign();
  REQUIRE(node->term() == term_number{2});
  SUBCASE("a vote") {
    node.receive(1, vote_reply{{1}, true, {}});
    CHECK(node->role() == role_kind::candidate);
  }
  SUBCASE("a pre-vote for an earlier campaign") {
    node.advance(node->settings().election_timeout_max); // the election times out
    node.time_out();
    node.receive(1, pre_vote_reply{{1}, {2}, true});
    CHECK(node->role() == role_kind::pre_candidate);
    node.receive(1, pre_vote_reply{{1}, {3}, true});
    CHECK(node->role() == role_kind::candidate);
  }
  SUBCASE("an accepted append") {
    node.receive(1, vote_reply{{2}, true, {}});
    REQUIRE(node->role() == role_kind::leader);
    node.receive(1, make_accepted(1, 1, 1));
    CHECK(node.progress_of(1).match == log_index{0});
    CHECK(node->commit_index() == log_index{0});
  }
}

TEST_CASE("a candidate whose log is behind gets no vote") {
  core_fixture node(3, {}, make_stored_state(3, no_replica, {1, 3, 3}));
  node.receive(1, make_vote_request(4, {9, 2}));
  CHECK_FALSE(node.only_sent<vote_reply>(1).granted);
  node.receive(1, make_vote_request(5, {2, 3}));
  CHECK_FALSE(node.only_sent<vote_reply>(1).granted);
  node.receive(1, make_vote_request(6, {3, 3}));
  CHECK(node.only_sent<vote_reply>(1).granted);
}

// ---- the election timer

TEST_CASE("pitfall 6: leader contact or granting a vote resets the election timer") {
  core_fixture node(3, {}, make_stored_state(3, no_replica, {1, 1}));
  const auto before = node->next_deadline();
  node.advance(10ms + node->settings().election_timeout_max - node->settings().election_timeout_min);
  SUBCASE("an append from the leader") { node.receive(1, make_append(3, 1, {2, 1}, 0)); }
  SUBCASE("a mismatching append from the leader") { node.receive(1, make_append(3, 1, {7, 3}, 0)); }
  SUBCASE("a snapshot chunk") { node.receive(1, make_chunk(3, 1, {7, 2}, 0, "half", false)); }
  SUBCASE("a granted vote") { node.receive(1, make_vote_request(4, {2, 1})); }
  CHECK(node->next_deadline() > before);
  CHECK(node->next_deadline() >= node.now() + node->settings().election_timeout_min);
}

TEST_CASE("pitfall 6: other messages do not reset the election timer") {
  core_fixture node(3, {}, make_stored_state(3, id_of(1), {1, 1}));
  const auto before = node->next_deadline();
  node.advance(10ms);
  SUBCASE("an append from a stale term") { node.receive(1, make_append(2, 1, {2, 1}, 0)); }
  SUBCASE("a snapshot chunk from a stale term") {
    node.receive(1, make_chunk(2, 1, {7, 2}, 0, "half", false));
  }
  SUBCASE("a rejected vote") { node.receive(2, make_vote_request(3, {2, 1})); }
  SUBCASE("a higher-term vote request with an outdated log") {
    node.receive(2, make_vote_request(4, {1, 1}));
  }
  SUBCASE("a pre-vote") { node.receive(2, pre_vote_request{{4}, {2}, {1}}); }
  CHECK(node->next_deadline() == before);
}

TEST_CASE("pitfall 6: a reordered message does not count as leader contact") {
  core_fixture node(3, {}, make_stored_state(3, no_replica, {1, 1}));
  node.receive(1, make_append(3, 5, {2, 1}, 0));
  const auto deadline = node->next_deadline();
  const auto last_contact = node->last_leader_contact();
  node.advance(10ms);
  SUBCASE("an append") { node.receive(1, make_append(3, 4, {2, 1}, 0)); }
  SUBCASE("a duplicate append") { node.receive(1, make_append(3, 5, {2, 1}, 0)); }
  SUBCASE("a snapshot chunk") { node.receive(1, make_chunk(3, 4, {7, 2}, 0, "half", false)); }
  SUBCASE("a commit notice, which has no sequence number") { node.receive(1, commit_notice{{3}, {1}}); }
  CHECK(node->next_deadline() == deadline);
  CHECK(node->last_leader_contact() == last_contact);
}

TEST_CASE("pitfall 6: a pre-candidate returns to its leader on a new message but not on a reordered one") {
  core_fixture node;
  node.receive(1, make_append(1, 5, {}, 0));
  node.time_out();
  REQUIRE(node->role() == role_kind::pre_candidate);
  node.receive(1, make_append(1, 4, {}, 0));
  node.receive(1, commit_notice{{1}, {}});
  CHECK(node->role() == role_kind::pre_candidate);
  CHECK(node.sent() == 0);
  node.receive(1, make_append(1, 6, {}, 0));
  CHECK(node->known_leader() == id_of(1));
}

TEST_CASE("pitfall 7: a candidate steps down on any append of its own term, whether or not the log matches") {
  core_fixture node;
  node.campaign();
  SUBCASE("matching log") { node.receive(1, make_append(1, 1, {}, 0)); }
  SUBCASE("mismatching log") {
    node.receive(1, make_append(1, 1, {7, 1}, 0));
    CHECK(node.sent<append_rejected>(1).size() == 1);
  }
  CHECK(node->role() == role_kind::follower);
  CHECK(node->known_leader() == id_of(1));
}

// ---- pre-vote

TEST_CASE("pitfall 8: a pre-candidate adopts the higher term of a pre-vote response") {
  core_fixture ahead(3, {}, make_stored_state(7, no_replica, {1}));
  ahead.receive(1, pre_vote_request{{3}, {5}, {2}});
  const auto reply = ahead.only_sent<pre_vote_reply>(1);
  CHECK_FALSE(reply.granted);
  CHECK(reply.term == term_number{7});

  core_fixture behind(3, {}, make_stored_state(2, no_replica, {1, 1, 2, 2, 2}));
  behind.time_out();
  behind.receive(1, reply);
  CHECK(behind->term() == term_number{7});
  behind.time_out();
  CHECK(behind.only_sent<pre_vote_request>(1).term == term_number{8});
}

TEST_CASE(
    "pitfall 8: an election succeeds when one replica has the longer log and the other the higher term") {
  core_cluster group(2);
  // Replica 0 has the entries; replica 1 has lost several elections.
  group[0].disk = make_stored_state(2, no_replica, {1, 1, 2});
  group[1].disk = make_stored_state(9, id_of(1), {1});
  group.restart(0);
  group.restart(1);
  CHECK(group.elect() == 0);
}

TEST_CASE("pre-vote requests wait for pending storage writes") {
  core_fixture node;
  node.time_out();
  CHECK(node.effects.send_now.empty());
  CHECK(node.sent<pre_vote_request>(1).size() == 1);
}

TEST_CASE("a pre-vote does not change the receiver's state") {
  core_fixture node(3, {}, make_stored_state(3, no_replica, {1}));
  node.receive(1, pre_vote_request{{4}, {1}, {1}});
  CHECK(node.only_sent<pre_vote_reply>(1).granted);
  CHECK(node->term() == term_number{3});
  CHECK(node->voted_for() == no_replica);
  CHECK(node.effects.write.empty());
}

TEST_CASE("a pre-vote rejection names the leader only within a heartbeat interval of contact") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0, {}));
  node.advance(node->settings().heartbeat_interval - 1ns);
  node.receive(2, pre_vote_request{{2}, {1}, {1}});
  CHECK(node.only_sent<pre_vote_reply>(2).lead == id_of(1));
  node.advance(1ns);
  node.receive(2, pre_vote_request{{2}, {1}, {1}});
  CHECK_FALSE(node.only_sent<pre_vote_reply>(2).granted);
  CHECK(node.only_sent<pre_vote_reply>(2).lead == no_replica);
}

TEST_CASE("a pre-candidate reports a leader hint without becoming a follower") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0, {}));
  node.time_out();
  const auto receive_hint = [&](replica_id leader) {
    node.receive(2, pre_vote_reply{{1}, {2}, false, leader});
  };
  receive_hint(id_of(1)); // first attempt: the leader may have just crashed
  CHECK_FALSE(node.effects.leader_hint.has_value());
  node.advance(node->settings().election_timeout_max);
  node.time_out();
  receive_hint(id_of(1));
  CHECK(node.effects.leader_hint == id_of(1));
  CHECK(node->role() == role_kind::pre_candidate);
  CHECK(node->known_leader() == no_replica);
  receive_hint(id_of(7)); // not in this replica's configuration
  CHECK(node.effects.leader_hint == id_of(7));
  receive_hint(id_of(0)); // a hint that names this replica is stale
  CHECK_FALSE(node.effects.leader_hint.has_value());
  receive_hint(no_replica);
  CHECK_FALSE(node.effects.leader_hint.has_value());
}

// ---- stepping down

TEST_CASE("pitfall 9: a leader that can send but not receive steps down") {
  core_cluster group(3);
  const auto leader = group.elect();
  group.should_drop = [&](const auto& message) { return message.to == id_of(leader); };
  CHECK(group.run_until([&] { return group.core(leader).role() != role_kind::leader; },
                        group.core(leader).settings().election_timeout_max + 1ms));
}

TEST_CASE("pitfall 9: a leader whose storage stalls is replaced") {
  core_cluster group(3);
  const auto leader = group.elect();
  group[leader].stalled = true;
  group.step(leader, raft::propose{{make_put("never stored here")}});
  CHECK(group.run_until([&] { return group.core(leader).role() != role_kind::leader; },
                        group.core(leader).settings().election_timeout_max + 1ms));
  CHECK(group.run_until([&] { return group.leader() && *group.leader() != leader; }));
}

TEST_CASE("a sole voter remains leader while its storage stalls") {
  core_cluster group(1);
  const auto leader = group.elect();
  group[leader].stalled = true;
  group.step(leader, raft::propose{{make_put("stored late")}});
  group.run_for(3 * group.core(leader).settings().election_timeout_max);
  CHECK(group.core(leader).role() == role_kind::leader);
}

TEST_CASE("pitfall 9: a leader in contact with a quorum remains leader") {
  core_cluster group(3);
  const auto leader = group.elect();
  group.should_drop = [&](const auto& message) { return message.to == id_of((leader + 1) % 3); };
  group.run_for(60s);
  CHECK(group.core(leader).role() == role_kind::leader);
  CHECK(group.checker().leaders().size() == 1);
}

TEST_CASE("pitfall 24: the known leader is cleared when an election starts") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0));
  REQUIRE(node->known_leader() == id_of(1));
  SUBCASE("election timeout") {
    node.time_out();
    CHECK(node->role() == role_kind::pre_candidate);
  }
  SUBCASE("leadership transfer") {
    node.receive(1, timeout_now{{1}});
    CHECK(node->role() == role_kind::candidate);
  }
  SUBCASE("higher term from a peer") {
    node.receive(2, append_rejected{{2}, {1}, {}, {}});
    CHECK(node->role() == role_kind::follower);
  }
  CHECK(node->known_leader() == no_replica);
  REQUIRE(node.effects.soft_state.has_value());
  CHECK(node.effects.soft_state->leader == no_replica);
}

// ---- message loss (section 5.1)

TEST_CASE("a candidate retries only unanswered vote requests, with backoff") {
  core_fixture node(5);
  node.campaign();
  const auto started_at = node.now();
  node.receive(1, vote_reply{{1}, true, {}});
  node.receive(2, vote_reply{{1}, false, {}});
  node.time_out();
  const auto first_interval = node.now() - started_at;
  CHECK(node.sent<vote_request>(1).empty());
  CHECK(node.sent<vote_request>(2).empty());
  CHECK(node.only_sent<vote_request>(3).term == term_number{1});
  CHECK(node.only_sent<vote_request>(4).term == term_number{1});
  const auto retried_at = node.now();
  node.time_out();
  CHECK(node.now() - retried_at == 2 * first_interval);
  CHECK(node->term() == term_number{1});
  node.receive(3, vote_reply{{1}, true, {}});
  CHECK(node->role() == role_kind::leader);
}

TEST_CASE("pre-vote requests are retransmitted only during the first attempt") {
  core_fixture node(3);
  node.time_out();
  REQUIRE(node->role() == role_kind::pre_candidate);
  const auto deadline = node.now() + node->settings().election_timeout_min;
  std::size_t retries = 0;
  for (; node->next_deadline() < deadline; ++retries) {
    node.time_out();
    CHECK(node.only_sent<pre_vote_request>(1).term == term_number{1});
  }
  CHECK(retries >= 1);
  CHECK(retries <= 3);
  // Later attempts send one request per election timeout.
  node.advance(node->settings().election_timeout_max);
  node.step(raft::deadline_passed{});
  CHECK(node.only_sent<pre_vote_request>(1).term == term_number{1});
  CHECK(node->next_deadline() >= node.now() + node->settings().election_timeout_min);
}

TEST_SUITE_END();

} // namespace troupe::test::election_test
