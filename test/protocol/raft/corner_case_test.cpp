// Situations that random faults rarely reach: restarts at a bad moment, faulty peers, full queues and late
// writes.

#include "test/support/core_fixture.hpp"

namespace troupe::test::corner_case_test {

using raft::role_kind;

static raft::entry_ptr configuration_entry(std::uint64_t index, raft::configuration config) {
  return std::make_shared<raft::entry>(raft::entry{{1}, {index}, std::move(config)});
}

// ---- settings and limits

TEST_CASE("a lease that could outlast the followers' promise is refused") {
  auto opts = server_like_options();
  CHECK_NOTHROW(core_fixture(3, opts));
  SUBCASE("a permanent one") { opts = {.lease = raft::options().election_timeout_min}; }
  SUBCASE("one on demand") { opts.on_demand_lease = opts.promise_time; }
  CHECK_THROWS(core_fixture(3, opts));
}

TEST_CASE("an entry may be larger than an append, and entries for the time take no room from it") {
  auto opts = server_like_options();
  opts.max_append_bytes = 1'024;
  opts.max_entry_bytes = 10'000;
  core_fixture node(3, opts);
  node.become_leader();
  node.step(raft::advance_time{});
  node.accept({1, 2});
  CHECK(node->as_leader()->uncommitted_bytes == 0);
  CHECK(node.propose("a", 5'000).outcomes.at(0).reason == raft::reject_reason::none);
}

TEST_CASE("the bytes in flight to a follower are limited") {
  auto opts = server_like_options();
  opts.max_append_bytes = opts.max_inflight_bytes = 1'024;
  core_fixture node(3, opts);
  node.become_leader();
  for (int i = 0; i < 3; ++i)
    node.propose("a", 600);
  CHECK(node.sent() == 0);
}

TEST_CASE("compacted entries are freed while the log grows") {
  core_fixture node(1);
  node.time_out();
  std::vector<std::weak_ptr<const raft::entry>> old(20'000);
  for (auto& entry : old)
    entry = node.propose("a").write.entries.at(0);
  node.step(raft::compact{node->commit_index(), raft::make_snapshot_data("s")});
  for (std::size_t i = 0; i <= old.size(); ++i)
    node.propose("b");
  CHECK(std::ranges::all_of(old, [](const auto& entry) { return entry.expired(); }));
}

// ---- elections

TEST_CASE("a late vote cannot commit the winner's own entries") {
  core_fixture node;
  node.campaign();
  node.receive(1, vote_reply{{1}, true, {}});
  REQUIRE(node->role() == raft::role_kind::leader);
  REQUIRE(node->log().term_at({1}) == term_number{1});
  node.receive(2, vote_reply{{1}, true, {1}});
  CHECK(node->commit_index() == log_index{});
}

TEST_CASE("a message without a sender is rejected, and not taken for one of an unknown leader") {
  core_fixture node;
  node.campaign();
  CHECK(node.step(raft::received{no_replica, timeout_now{{1}}}).input_error == "message without a sender");
}

TEST_CASE("without a stagger, a closed connection starts no election") {
  core_fixture node(3, {.lease = 0s});
  node.receive(1, make_append(1, 1, {}, 0));
  CHECK(node.step(raft::connection_closed{id_of(1)}).next_deadline >= node.now() + 1s);
}

TEST_CASE("a sole voter leads at once only if no former leader can hold a lease") {
  raft::stored_state disk{{{1}, id_of(0)}, nullptr, {configuration_entry(1, voters(1))}, {1}};
  bool leads = false;
  SUBCASE("it has led before") { leads = true; }
  SUBCASE("it is new") {
    disk = {};
    leads = true;
  }
  SUBCASE("another has led") { disk.hard_state.voted_for = id_of(1); }
  SUBCASE("the other's removal is not committed") { disk.commit = {}; }
  SUBCASE("the other is the voter") { disk.entries = {configuration_entry(1, {{id_of(1)}, {id_of(0)}})}; }
  const raft::core node(id_of(0), voters(1), {.startup_delay = 1ms}, instant{1s}, disk);
  CHECK((leads ? node.next_deadline() == instant{1s} : node.next_deadline() >= instant{2s}));
}

TEST_CASE("election timeouts keep changing, so that a split vote does not repeat") {
  core_fixture node;
  std::set<instant> deadlines;
  for (std::uint64_t sequence = 1; sequence <= 10; ++sequence)
    deadlines.insert(node.receive(1, make_append(1, sequence, {}, 0)).next_deadline);
  CHECK(deadlines.size() == 10);
}

TEST_CASE("a pre-vote for a shorter log is refused, and does not delay the replica that can win") {
  core_fixture node(3, server_like_options());
  node.receive(1, make_append(1, 1, {}, 0, entries_with_terms({1})));
  node.step(raft::connection_closed{id_of(1)});
  node.receive(2, pre_vote_request{{2}, {}, {}});
  CHECK_FALSE(node.only_sent<pre_vote_reply>(2).granted);
  node.receive(9, pre_vote_request{{2}, {5}, {1}}); // nor does one of a non-member
  CHECK(node->role() == role_kind::pre_candidate);
}

TEST_CASE("a campaign asks again only those that have not answered, and only when that is due") {
  core_fixture node(5);
  node.time_out();
  CHECK(node.sent() == 4);
  node.receive(1, pre_vote_reply{{}, {1}, false});
  node.step(raft::deadline_passed{});
  CHECK(node.sent() == 0);
  node.time_out();
  CHECK(node.sent() == 3);
  node.campaign();
  node.step(raft::deadline_passed{});
  CHECK(node.sent() == 0);
}

TEST_CASE("a replica does not disturb the candidate that it has voted for, or the leader of its term") {
  core_fixture node(3, {}, make_stored_state(1, no_replica));
  SUBCASE("a pre-candidate votes") {
    node.time_out();
    node.receive(1, make_vote_request(1, {}));
    node.receive(2, pre_vote_reply{{1}, {2}, true});
  }
  SUBCASE("a follower is asked by another") {
    node.receive(1, make_append(1, 1, {}, 0));
    node.receive(2, make_vote_request(1, {}, true));
    node.receive(2, timeout_now{{1}});
    CHECK(node->known_leader() == id_of(1));
  }
  CHECK(node->role() == role_kind::follower);
}

// ---- faulty peers

TEST_CASE("a follower rejects what no correct peer sends, and keeps its log") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 2, entries_with_terms({1, 1, 1})));
  SUBCASE("its own id") { node.receive(0, make_append(2, 1, {3, 1}, 3)); }
  SUBCASE("a second leader") {
    node.receive(2, commit_notice{{1}, {3}});
    node.receive(2, make_append(1, 2, {3, 1}, 3));
  }
  SUBCASE("another term for a committed entry") { node.receive(2, make_append(2, 1, {2, 2}, 3)); }
  SUBCASE("a replacement for one") {
    node.receive(2, make_append(2, 1, {}, 3, entries_with_terms({1, 2, 2})));
  }
  CHECK(node.effects.input_error);
  CHECK(node.sent() == 0);
  CHECK(node->commit_index() == log_index{2});
  CHECK(node->log().last_term() == term_number{1});
}

TEST_CASE("an index beyond the log elects nobody, and commits nothing") {
  core_fixture node;
  SUBCASE("in a vote") {
    node.campaign();
    node.receive(1, vote_reply{{1}, true, {5}});
    CHECK(node->role() == role_kind::candidate);
  }
  SUBCASE("in an acknowledgement") {
    node.become_leader();
    node.propose("a");
    node.receive(1, make_accepted(1, 3, 5));
  }
  CHECK(node.effects.input_error);
  CHECK(node.effects.committed.empty());
}

TEST_CASE("a follower refuses the requests that only a leader can serve") {
  core_fixture node(3, server_like_options());
  node.receive(1, make_append(1, 1, {}, 0));
  CHECK(node.step(raft::renew_lease{1}).rejected_reads.size() == 1);
  CHECK(node.step(raft::read_index{{}, {{2, id_of(2), {1}}}}).rejected_reads.size() == 1);
  CHECK(node.step(raft::reconfigure{voters(2)}).input_error);
  CHECK(node.step(raft::advance_time{}).write.empty());
  CHECK(node->lease_until() < node.now());
}

// ---- backpressure

TEST_CASE("a request that was refused for now is invited again, once, when there is room") {
  core_fixture node(3, {.lease = 0ms,
                        .replication = raft::replication_mode::all_followers,
                        .max_append_bytes = 2'000,
                        .max_uncommitted_entries = 4,
                        .max_uncommitted_bytes = 2'000,
                        .max_pending_reads = 1});
  node.become_leader();
  SUBCASE("too many entries") {
    for (int i = 0; i < 5; ++i)
      node.propose("a");
  }
  SUBCASE("too many bytes") {
    node.propose("a", 1'500);
    node.propose("b", 1'500);
  }
  SUBCASE("too many reads") { node.step(raft::read_index{{1, 2}}); }
  SUBCASE("a transfer") {
    node.step(raft::transfer_leadership{id_of(1)});
    node.propose("a");
    CHECK(node.sent() == 0);
    node.advance(1s);
  }
  CHECK_FALSE(node.effects.backpressure_released);
  int invitations = 0;
  for (const std::size_t peer : {1U, 2U, 1U})
    invitations +=
        node.receive(peer,
                     append_accepted{{1}, node.progress_of(peer).last_sequence, node->log().last_index()})
                .backpressure_released
            ? 1
            : 0;
  CHECK(invitations == 1);
}

TEST_CASE("inherited entries take up room until they are known to be committed") {
  core_fixture node(3, {.max_append_bytes = 2'000, .max_uncommitted_bytes = 2'000},
                    make_stored_state(1, no_replica, std::vector<std::uint64_t>(40, 1)));
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {}});
  CHECK(node.propose("a", 1'000).outcomes.at(0).reason == raft::reject_reason::busy);
  node.receive(2, vote_reply{{2}, true, {40}});
  CHECK(node.propose("a", 1'000).outcomes.at(0).reason == raft::reject_reason::none);
}

// ---- membership

TEST_CASE("a configuration cannot count a member twice") {
  core_fixture node;
  node.become_leader();
  CHECK(node.step(raft::reconfigure{{{id_of(0), id_of(1), id_of(2), id_of(2)}, {}}}).input_error);
  CHECK(node.step(raft::reconfigure{{voters(3).voters, {id_of(3), id_of(3)}}}).input_error);
}

TEST_CASE("a leader that leaves one voter behind needs it for reads, and leads until its removal commits") {
  core_fixture node(2, {.lease = 0ms});
  node.become_leader();
  node.propose("a");
  node.step(raft::reconfigure{{{id_of(1)}, {}}});
  CHECK(node.step(raft::read_index{{1}}).ready_reads.empty());
  node.receive(1, make_accepted(1, 2, 2));
  CHECK(node->role() == role_kind::leader);
}

TEST_CASE("a sole voter has a lease without asking, and stays although its disk hangs") {
  core_fixture node(1, server_like_options());
  node.time_out();
  node.auto_persist = false;
  node.propose("a");
  node.advance(60s);
  CHECK(node.step(raft::renew_lease{1}).ready_reads.size() == 1);
  CHECK(node->lease_until() > node.now());
}

// ---- snapshots and log time

TEST_CASE("a snapshot has the configuration of its last entry, on both sides") {
  core_fixture node(5);
  SUBCASE("a later one is not committed") {
    node.become_leader();
    node.step(raft::reconfigure{voters(4)});
    CHECK(node.step(raft::compact{{1}, raft::make_snapshot_data("s")}).write.snapshot->configuration ==
          voters(5));
  }
  SUBCASE("the receiver adopts it") {
    node.receive(1, make_chunk(1, 1, {9, 1}, 0, "s", true));
    CHECK(node->active_configuration() == voters(3));
  }
}

TEST_CASE("late messages about compacted entries are acknowledged, and undo nothing") {
  core_fixture node;
  node.receive(1, make_chunk(1, 3, {9, 1}, 0, "new", true));
  node.receive(1, make_chunk(1, 2, {5, 1}, 0, "old", true));
  CHECK(node.only_sent<snapshot_reply>(1).match == log_index{5});
  node.receive(1, make_append(1, 1, {}, 0));
  CHECK(node.only_sent<append_accepted>(1).match == log_index{9});
}

TEST_CASE("a snapshot is not installed if the replica has moved on while it was being stored") {
  core_fixture node;
  node.auto_persist = false;
  node.receive(1, make_chunk(1, 1, {2, 1}, 0, "s", true));
  const auto staged = node.staged;
  SUBCASE("it campaigns") { node.time_out(); }
  SUBCASE("another leader has begun to send its own") {
    node.receive(2, make_chunk(2, 1, {2, 1}, 0, "t", false));
  }
  SUBCASE("appends have overtaken it") {
    node.receive(1, make_append(1, 2, {}, 3, entries_with_terms({1, 1, 1})));
  }
  CHECK_FALSE(node.step(raft::stored{{}, {}, {}, staged}).install_snapshot);
}

TEST_CASE("log time does not fall behind that of an installed snapshot") {
  struct late_reader : raft::snapshot_reader {
    std::optional<std::string> read(std::string_view, bool) override { return std::nullopt; }
    wall_time time() const override { return wall_time{1'000'000}; }
  };
  auto opts = server_like_options();
  opts.make_snapshot_reader = [] { return std::make_unique<late_reader>(); };
  core_fixture node(3, opts);
  node.receive(1, make_chunk(1, 1, {9, 1}, 0, "s", true));
  node.become_leader();
  CHECK(node.propose("a").write.entries.at(0)->time >= late_reader().time());
}

TEST_CASE("a lost chunk is sent again, although a late acknowledgement has passed the compacted entries") {
  auto opts = server_like_options();
  opts.max_inflight_messages = 2;
  opts.reliable_transport = false;
  core_fixture node(3, opts);
  node.become_leader();
  for (int i = 0; i < 5; ++i) {
    node.propose("a");
    node.accept({1});
  }
  node.step(raft::compact{{6}, raft::make_snapshot_data("data")});
  node.accept({2});
  REQUIRE(node.progress_of(2).state == raft::progress_state::snapshot);
  node.receive(2, append_accepted{{1}, node.progress_of(2).first_sequence, {6}});
  node.advance(900ms);
  node.step(raft::deadline_passed{});
  CHECK_FALSE(node.sent<snapshot_chunk>(2).empty());
}

TEST_CASE("a snapshot in transit survives a commit below it, and may end with an empty chunk") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0, entries_with_terms({1})));
  node.receive(1, make_chunk(1, 2, {9, 1}, 0, "s", false));
  node.receive(1, commit_notice{{1}, {1}});
  CHECK(node.receive(1, make_chunk(1, 3, {9, 1}, 1, "", true)).install_snapshot);
}

TEST_CASE("a leader tells the check of a follower's log from the snapshot behind it, and rejects an "
          "impossible offset") {
  auto opts = server_like_options();
  opts.max_inflight_messages = 2;
  core_fixture node(3, opts);
  node.become_leader();
  for (int i = 0; i < 5; ++i) {
    node.propose("a");
    node.accept({1});
  }
  node.step(raft::compact{{6}, raft::make_snapshot_data("data")});
  node.accept({2});
  const auto chunk = node.only_sent<snapshot_chunk>(2);
  node.accept({2});
  CHECK(node.receive(2, snapshot_reply{{1}, chunk.sequence, 5, {}}).input_error);
}

TEST_CASE("log time follows the leader's clock, but never falls behind a snapshot") {
  const wall_time saved{100}, later{101};
  raft::core node(id_of(0), voters(1), {}, {},
                  {{{1}, id_of(0)},
                   std::make_shared<raft::snapshot>(
                       raft::snapshot{{5}, {1}, voters(1), raft::make_snapshot_data("s"), saved}),
                   {}});
  CHECK(node.step({}, raft::deadline_passed{}, wall_time()).write.entries.at(0)->time == saved);
  CHECK(node.step({}, raft::advance_time{}, later).write.empty()); // an entry is on its way
  node.step({}, raft::stored{{6}, {2}});
  CHECK(node.step({}, raft::deadline_passed{}).write.empty());
  CHECK(node.step({}, raft::advance_time{}, later).write.entries.at(0)->time == later);
}

} // namespace troupe::test::corner_case_test
