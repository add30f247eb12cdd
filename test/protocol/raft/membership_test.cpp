// Membership changes (thesis 4.1 and 4.2) and leadership transfer (thesis 3.10).

#include "test/support/core_fixture.hpp"

namespace troupe::test::membership_test {

using raft::configuration;
using raft::role_kind;

TEST_SUITE_BEGIN("membership");

namespace {

configuration members(std::initializer_list<std::uint16_t> voter_ids,
                      std::initializer_list<std::uint16_t> learner_ids = {}) {
  configuration config;
  for (const auto id : voter_ids)
    config.voters.push_back({id});
  for (const auto id : learner_ids)
    config.learners.push_back({id});
  return config;
}

/// Checks that a removed replica gets a leader hint, but starts no election even if its pre-votes are
/// granted.
void check_does_not_campaign(core_fixture& node) {
  const auto term = node->term();
  for (int i = 0; i < 2; ++i) {
    node.advance(node->settings().election_timeout_max);
    node.time_out();
    for (const std::size_t other : {1U, 2U})
      node.receive(other, pre_vote_reply{term, term + 1, true, id_of(2)});
    CHECK(node->term() == term);
  }
  CHECK(node.effects.leader_hint == id_of(2));
}

} // namespace

TEST_CASE("pitfall 25: no change before an entry of the leader's term is committed") {
  core_fixture node;
  node.campaign();
  node.receive(1, vote_reply{{1}, true, {}});
  node.step(raft::reconfigure{members({0, 1, 2, 3})});
  CHECK(node.effects.input_error.has_value());
  CHECK(node->active_configuration() == members({0, 1, 2}));
  node.accept({1});
  node.step(raft::reconfigure{members({0, 1, 2, 3})});
  CHECK_FALSE(node.effects.input_error.has_value());
  CHECK(node->active_configuration() == members({0, 1, 2, 3}));
}

TEST_CASE("pitfall 25: no change before the last one is committed") {
  core_fixture node;
  node.become_leader();
  node.step(raft::reconfigure{members({0, 1, 2, 3})});
  node.step(raft::reconfigure{members({0, 1, 2, 3, 4})});
  CHECK(node.effects.input_error.has_value());
  CHECK(node->active_configuration() == members({0, 1, 2, 3}));
  node.receive(1, make_accepted(1, 1, 2));
  node.receive(2, make_accepted(1, 2, 2));
  REQUIRE(node->commit_index() == log_index{2});
  node.step(raft::reconfigure{members({0, 1, 2, 3, 4})});
  CHECK(node->active_configuration() == members({0, 1, 2, 3, 4}));
}

TEST_CASE("pitfall 25: a change may affect one voter and any number of learners") {
  core_fixture node;
  node.become_leader();
  SUBCASE("adding two voters") { node.step(raft::reconfigure{members({0, 1, 2, 3, 4})}); }
  SUBCASE("swapping a voter") { node.step(raft::reconfigure{members({0, 1, 3})}); }
  SUBCASE("no voters") { node.step(raft::reconfigure{members({}, {0, 1, 2})}); }
  SUBCASE("both voter and learner") { node.step(raft::reconfigure{members({0, 1, 2}, {2})}); }
  SUBCASE("not sorted") { node.step(raft::reconfigure{members({0, 2, 1})}); }
  CHECK(node.effects.input_error.has_value());
  CHECK(node->active_configuration() == members({0, 1, 2}));
  node.step(raft::reconfigure{members({0, 1}, {2, 3, 4, 5})});
  CHECK(node->active_configuration() == members({0, 1}, {2, 3, 4, 5}));
}

TEST_CASE("pitfall 25: learners never count towards a quorum") {
  core_fixture node(members({0, 1, 2}, {3, 4}), {});
  node.time_out();
  SUBCASE("in elections") {
    node.receive(3, pre_vote_reply{{0}, {1}, true});
    node.receive(4, pre_vote_reply{{0}, {1}, true});
    CHECK(node->role() == role_kind::pre_candidate);
    node.receive(1, pre_vote_reply{{0}, {1}, true});
    node.receive(3, vote_reply{{1}, true, {}});
    node.receive(4, vote_reply{{1}, true, {}});
    CHECK(node->role() == role_kind::candidate);
  }
  SUBCASE("in commits, leases and CheckQuorum") {
    node.receive(1, pre_vote_reply{{0}, {1}, true});
    node.receive(1, vote_reply{{1}, true, {}});
    REQUIRE(node->role() == role_kind::leader);
    node.accept({3, 4});
    CHECK(node->commit_index() == log_index{0});
    CHECK(node->lease_until() < node.now());
    node.accept({1});
    CHECK(node->commit_index() == log_index{1});
    node.advance(node->settings().election_timeout_max - 1ms);
    node.step(raft::deadline_passed{});
    node.accept({3, 4});
    node.advance(1ms);
    node.step(raft::deadline_passed{});
    CHECK(node->role() == role_kind::follower);
  }
}

TEST_CASE("pitfall 25: a learner sends pre-votes but never becomes a candidate") {
  core_fixture node(members({1, 2}, {0}), {});
  node.time_out();
  CHECK(node.sent<pre_vote_request>(1).size() == 1);
  node.receive(1, pre_vote_reply{{0}, {1}, true});
  node.receive(2, pre_vote_reply{{0}, {1}, true});
  CHECK(node->role() == role_kind::pre_candidate);
  node.receive(1, make_append(1, 1, {}, 0));
  node.receive(1, timeout_now{{1}});
  CHECK(node->role() == role_kind::follower);
  CHECK(node->term() == term_number{1});
}

TEST_CASE("pitfall 25: a configuration takes effect when appended and is reverted when truncated") {
  core_fixture node;
  auto entry = std::make_shared<raft::entry>(raft::entry{{1}, {1}, members({0, 1, 2, 3})});
  node.receive(1, make_append(1, 1, {}, 0, {entry}));
  CHECK(node->active_configuration() == members({0, 1, 2, 3}));
  node.receive(2, make_append(2, 1, {}, 0, {make_log_entry(2, 1)}));
  CHECK(node->active_configuration() == members({0, 1, 2}));
}

TEST_CASE("a leader that removes itself leads until that is committed, and does not count itself") {
  core_fixture node;
  node.become_leader();
  node.step(raft::reconfigure{members({1, 2})});
  CHECK(node->role() == role_kind::leader);
  node.receive(1, make_accepted(1, 1, 2));
  CHECK(node->commit_index() == log_index{1});
  node.receive(2, make_accepted(1, 2, 2));
  CHECK(node->commit_index() == log_index{2});
  CHECK(node->role() == role_kind::follower);
  check_does_not_campaign(node);
}

TEST_CASE("a voter with an uncommitted removal campaigns without counting its own vote") {
  // The remaining voters may lack its last entries, and be unable to win.
  auto recovered = make_stored_state(1, no_replica, {1, 1});
  recovered.entries.push_back(std::make_shared<raft::entry>(raft::entry{{1}, {3}, members({1, 2})}));
  core_fixture node(3, {}, recovered);
  node.time_out();
  CHECK(node->role() == role_kind::pre_candidate);
  node.receive(1, pre_vote_reply{{1}, {2}, true});
  CHECK(node->role() == role_kind::pre_candidate);
  node.receive(2, pre_vote_reply{{1}, {2}, true});
  node.receive(1, vote_reply{{2}, true, {}});
  CHECK(node->role() == role_kind::candidate);
  node.receive(2, vote_reply{{2}, true, {}});
  REQUIRE(node->role() == role_kind::leader);
  node.accept({1, 2});
  CHECK(node->commit_index() == log_index{4});
  CHECK(node->role() == role_kind::follower);
  check_does_not_campaign(node);
}

TEST_CASE("a sole voter sends nothing until its own vote is persisted") {
  // Otherwise it could lead the same term twice, with different entries.
  core_fixture node(members({0}, {1}), {});
  node.auto_persist = false;
  node.time_out();
  REQUIRE(node->role() == role_kind::leader);
  CHECK(node.effects.send_now.empty());
  CHECK(node.sent<append_request>(1).size() == 1);
  node.propose("a");
  CHECK(node.effects.send_now.empty());
  node.step(raft::stored{{2}, {1}});
  node.propose("b");
  node.advance(node->settings().heartbeat_interval);
  node.step(raft::deadline_passed{});
  CHECK_FALSE(node.effects.send_now.empty());
}

TEST_CASE("a group grows from one voter to three and shrinks to the other two") {
  core_cluster group(1);
  group.add_replica();
  group.add_replica();
  const auto leader = group.elect();
  const auto change = [&](const configuration& to) {
    const auto current_leader = *group.leader();
    REQUIRE_FALSE(group.step(current_leader, raft::reconfigure{to}).input_error.has_value());
    const auto started_at = group.now();
    REQUIRE(group.run_until([&] {
      return group.core(current_leader).commit_index() == group.core(current_leader).log().last_index();
    }));
    // A new member is probed immediately, not at the next heartbeat.
    CHECK(group.now() - started_at < 50ms);
  };
  change(members({0}, {1}));
  change(members({0, 1}));
  change(members({0, 1, 2}));
  group.run_for(1s);
  change(members({1, 2}));
  CHECK(group.core(leader).role() == role_kind::follower);
  CHECK(group.run_until([&] { return group.leader().has_value(); }));
  CHECK(*group.leader() != 0);
}

TEST_CASE("an empty learner catches up faster than one append per heartbeat") {
  raft::options opts;
  opts.max_append_bytes = 1'024;
  core_cluster group(3, opts);
  group.add_replica();
  const auto leader = group.elect();
  for (int i = 0; i < 2'000; ++i)
    group.step(leader, raft::propose{{make_put("a")}});
  group.run_for(1s);
  group.step(leader, raft::reconfigure{members({0, 1, 2}, {3})});
  CHECK(group.run_until(
      [&] { return group.core(3).log().last_index() == group.core(leader).log().last_index(); }, 2s));
}

TEST_CASE("acknowledgements from before a removal are ignored after the follower is added again") {
  core_fixture node;
  node.become_leader();
  const auto before = node.progress_of(2).last_sequence.value;
  node.step(raft::reconfigure{members({0, 1})});
  node.accept({1});
  node.step(raft::reconfigure{members({0, 1, 2})});
  REQUIRE(node->active_configuration() == members({0, 1, 2}));

  // Its disk may be empty by now.
  node.receive(2, make_accepted(1, before, 1));
  CHECK(node.progress_of(2).match == log_index{0});
  node.receive(2, make_rejected(1, node.progress_of(2).last_sequence.value, 0, 1));
  CHECK(node.only_sent<append_request>(2).entries.size() == 3);
  node.accept({2});
  CHECK(node.progress_of(2).match == log_index{3});
}

// ---- leadership transfer

TEST_CASE("no entries are appended during a leadership transfer") {
  core_fixture node;
  node.become_leader();
  node.step(raft::transfer_leadership{id_of(1)});
  REQUIRE(node.sent<timeout_now>(1).size() == 1);
  node.step(raft::advance_time{});
  node.step(raft::reconfigure{members({0, 1})});
  CHECK(node.effects.input_error.has_value());
  CHECK(node->log().last_index() == log_index{1});

  // The transfer times out, and the deferred timestamp is appended.
  node.advance(node->settings().election_timeout_min);
  node.step(raft::deadline_passed{});
  CHECK(node->log().last_index() == log_index{2});
}

TEST_CASE("a transfer first updates the transferee, and aborts after an election timeout") {
  core_fixture node;
  node.become_leader();
  node.propose("a");
  const std::size_t lagging = node.sent<append_request>(1).empty() ? 1 : 2;
  node.step(raft::transfer_leadership{id_of(lagging)});
  CHECK(node.sent<timeout_now>(lagging).empty());
  CHECK(node.sent<append_request>(lagging).size() == 1);
  SUBCASE("the transferee responds") {
    node.accept({lagging});
    CHECK(node.sent<timeout_now>(lagging).size() == 1);
  }
  SUBCASE("the transferee does not respond") {
    node.advance(node->settings().election_timeout_min);
    node.step(raft::deadline_passed{});
    node.propose("b");
    CHECK(node.effects.outcomes.front().reason == raft::reject_reason::none);
  }
}

TEST_CASE("repeated transfer requests block writes for at most one election timeout") {
  core_fixture node;
  node.become_leader();
  node.step(raft::transfer_leadership{id_of(1)});
  node.advance(node->settings().election_timeout_min - 1ms);
  SUBCASE("same transferee") { node.step(raft::transfer_leadership{id_of(1)}); }
  SUBCASE("different transferee") { node.step(raft::transfer_leadership{id_of(2)}); }
  node.propose("a");
  CHECK(node.effects.outcomes.front().reason == raft::reject_reason::transferring);
  node.advance(1ms);
  node.step(raft::deadline_passed{});
  node.propose("b");
  CHECK(node.effects.outcomes.front().reason == raft::reject_reason::none);
}

TEST_CASE("a transfer to an unreachable follower is rejected") {
  core_fixture node;
  node.become_leader();
  for (const auto end = node.now() + 2 * node->settings().election_timeout_max; node.now() < end;) {
    node.time_out();
    if (!node.sent<append_request>(2).empty())
      node.accept({2});
  }
  node.step(raft::transfer_leadership{id_of(1)});
  CHECK(node.effects.input_error.has_value());
  node.propose("a");
  CHECK(node.effects.outcomes.front().reason == raft::reject_reason::none);
}

TEST_CASE("a lost append to the transferee is retried promptly even if all entries are committed") {
  raft::options opts;
  opts.commit_notice_delay = 0ms; // its timer would also wake the leader
  core_fixture node(3, opts);
  node.become_leader();
  node.propose("a");
  const std::size_t recipient = node.sent<append_request>(1).empty() ? 2 : 1;
  const std::size_t transferee = 3 - recipient;
  node.accept({recipient});
  REQUIRE(node->commit_index() == log_index{2});
  node.step(raft::transfer_leadership{id_of(transferee)});
  REQUIRE(node.sent<append_request>(transferee).size() == 1);
  const auto started_at = node.now();
  do
    node.time_out();
  while (node.sent<append_request>(transferee).empty());
  CHECK(node.now() < started_at + node->settings().heartbeat_interval / 4);
}

TEST_CASE("a leadership transfer causes no duplicate replies") {
  for (const std::size_t size : {3U, 5U}) {
    CAPTURE(size);
    core_cluster group(size);
    const auto leader = group.elect();
    group.run_for(2s);
    // Drop the old leader's vote, which would carry the commit index.
    group.should_drop = [&](const auto& message) {
      return message.from == id_of(leader) && std::holds_alternative<vote_reply>(message.message);
    };
    for (int i = 0; i < 5; ++i)
      group.step(leader, raft::propose{{make_put("a")}});
    const auto transferee = (leader + 1) % size;
    group.step(leader, raft::transfer_leadership{id_of(transferee)});
    REQUIRE(group.run_until([&] { return group.leader() == transferee; }, 1s));
    group.elect();
    std::set<log_index> replied;
    for (std::size_t i = 0; i < size; ++i)
      for (const auto& entry : group[i].replied)
        CHECK(replied.insert(entry->index).second);
    CHECK(replied.size() == group.core(transferee).log().last_index().value);
  }
}

TEST_CASE("a leadership transfer waits for pending entries to commit") {
  core_fixture node(5);
  node.become_leader();
  node.propose("a");
  std::vector<std::size_t> recipients;
  for (std::size_t follower = 1; follower < 5; ++follower)
    if (!node.sent<append_request>(follower).empty())
      recipients.push_back(follower);
  node.step(raft::transfer_leadership{id_of(recipients[0])});
  node.accept({recipients[0]});
  CHECK(node.sent<timeout_now>(recipients[0]).empty());
  node.accept({recipients[1]});
  CHECK(node.effects.reply_to_clients);
  CHECK(node.sent<timeout_now>(recipients[0]).size() == 1);
  CHECK(node.only_sent<commit_notice>(recipients[0]).commit == log_index{2});
}

TEST_CASE("leadership can be transferred only to another voter") {
  core_fixture node(members({0, 1, 2}, {3}), {});
  node.step(raft::transfer_leadership{id_of(1)});
  CHECK(node.effects.input_error.has_value());
  node.become_leader();
  for (const std::size_t to : {0U, 3U, 9U}) {
    node.step(raft::transfer_leadership{id_of(to)});
    CHECK(node.effects.input_error.has_value());
  }
  node.step(raft::transfer_leadership{id_of(2)});
  CHECK_FALSE(node.effects.input_error.has_value());
  CHECK(node.only_sent<timeout_now>(2).term == term_number{1});
}

TEST_SUITE_END();

} // namespace troupe::test::membership_test
