// Who leads with the server's options: backlogs, fitness, and timeouts that follow slow disks.

#include "protocol/raft/membership_planner.hpp"
#include "test/support/core_fixture.hpp"

namespace troupe::test::leadership_test {

using raft::act;
using raft::because;
using raft::role_kind;

namespace {

/// A leader whose followers respond, but store nothing new.
struct slow_leader : core_fixture {
  slow_leader() : core_fixture(3, with_fixed_timeouts()) { become_leader(); }
  static raft::options with_fixed_timeouts() {
    auto opts = server_like_options();
    opts.max_timeout_scale = 1;
    opts.stall_margin = 0s;
    return opts;
  }

  void add_backlog(int entries = 10, std::size_t bytes = 10'000) {
    for (int i = 0; i < entries; ++i)
      propose("v", bytes);
  }
  /// Returns for how long it has gone on leading.
  duration lead(duration limit = 30s) {
    const auto start = now();
    while ((*this)->as_leader() && now() < start + limit) {
      advance(100ms);
      for (const auto peer : responsive)
        if ((*this)->as_leader())
          receive(peer,
                  append_accepted{(*this)->term(), progress_of(peer).last_sequence, progress_of(peer).match});
    }
    return now() - start;
  }
  void commit(log_index index) {
    receive(1, append_accepted{(*this)->term(), progress_of(1).last_sequence, index});
  }

  std::vector<std::size_t> responsive{1, 2};
};

struct server_node : core_fixture {
  server_node() : core_fixture(3, slow_leader::with_fixed_timeouts()) {}
  void set_fitness(raft::leader_fitness fitness) {
    step(raft::apply_progress{{}, {}, {}, std::move(fitness)});
  }
  replica_id transferee() {
    const auto& transfer = (*this)->as_leader()->transfer;
    return transfer ? transfer->transferee : no_replica;
  }
};

struct adaptive_node : core_fixture {
  adaptive_node() : core_fixture(3, {.max_timeout_scale = 16}) {}
  /// Votes for replica 1 in the next term. Returns how long it then waits for a winner.
  duration vote(duration disk_latency = 0s) {
    receive(1, make_vote_request((*this)->term().value + 1, {99, 99}, true));
    CHECK((*this)->next_deadline() == never); // the vote has not left yet
    step(raft::stored{{}, {}, disk_latency});
    return (*this)->next_deadline() - now();
  }
};

/// Runs the planner on each leader for ten seconds. Returns the last leader's configuration.
raft::configuration follow_plan(core_cluster& cluster, const std::vector<replica_id>& desired) {
  cluster.step(cluster.elect(), raft::propose{{make_put("the request")}});
  cluster.run_for(100ms);
  const auto since = cluster.max_commit();
  for (int round = 0; round < 100; ++round, cluster.run_for(100ms)) {
    const auto leader = cluster.elect();
    if (auto change = raft::next_membership_change(desired, cluster.core(leader), cluster.now(), since))
      CHECK_FALSE(cluster.step(leader, std::move(*change)).input_error);
  }
  return cluster.core(cluster.elect()).active_configuration();
}

} // namespace

// ---- backlogs

TEST_CASE_FIXTURE(slow_leader,
                  "backlog: a leader steps down, campaigns late, and gets more time if it wins again") {
  lead(3s);
  add_backlog();
  CHECK(lead() == 5s);
  CHECK(effects.has_abandoned_backlog);
  CHECK(has_decided(act::steps_down, because::backlog));
  CHECK((*this)->next_deadline() > now() + (*this)->settings().election_timeout_max);
  become_leader();
  add_backlog();
  CHECK(lead() == 20s);
}

TEST_CASE_FIXTURE(slow_leader, "backlog: a leader stays if another could do no better") {
  SUBCASE("the backlog is small") { add_backlog(10, 100); }
  SUBCASE("it is one entry") { add_backlog(1, 60'000); }
  SUBCASE("a follower is silent") {
    responsive = {1};
    add_backlog();
  }
  SUBCASE("a follower's connection has just closed") {
    add_backlog();
    lead(4900ms);
    step(raft::connection_closed{id_of(2)});
    responsive = {1};
  }
  CHECK(lead() == 30s);
}

TEST_CASE_FIXTURE(slow_leader, "backlog: a leader stays while each burst commits in time") {
  for (int burst = 0; burst < 3; ++burst) {
    add_backlog();
    REQUIRE(lead(4s) == 4s);
    commit((*this)->log().last_index());
  }
}

TEST_CASE_FIXTURE(slow_leader, "backlog: the rest of a burst gets a second period") {
  add_backlog(20);
  commit({2});
  commit({16});
  CHECK(lead() == 10s);
}

TEST_CASE_FIXTURE(slow_leader, "backlog: a transfer that it holds up ends in a step-down") {
  add_backlog();
  step(raft::transfer_leadership{id_of(1)});
  CHECK(lead() == 1s);
}

TEST_CASE_FIXTURE(slow_leader, "backlog: a deposed leader gives it up only if it is large and old") {
  bool is_abandoned = false;
  SUBCASE("it is") {
    add_backlog();
    lead(2s);
    is_abandoned = true;
  }
  SUBCASE("it is new") { add_backlog(); }
  SUBCASE("it is small") {
    add_backlog(10, 100);
    lead(2s);
  }
  receive(1, make_rejected(2, 0, 0, 1));
  CHECK(effects.has_abandoned_backlog == is_abandoned);
}

TEST_CASE_FIXTURE(slow_leader, "backlog: a follower that has reconnected can take over again") {
  step(raft::connection_closed{id_of(2)});
  add_backlog();
  CHECK(lead() == 5s);
}

TEST_CASE("backlog: the longer threshold lasts while commits are slow, and no timer outlasts its term") {
  raft::backlog_detector detector(5s);
  detector.track({1}, {}, instant{1s});
  detector.on_step_down(instant{6s});
  detector.on_elected(false, instant{7s});
  CHECK(detector.deadline() == never);
  log_index index{1};
  instant now{7s};
  const auto threshold_after_commits_of = [&](duration latency) {
    for (const auto end = now + 1h; now < end; ++index)
      detector.track(index + 1, index, now = now + latency);
    return detector.deadline() - now;
  };
  CHECK(threshold_after_commits_of(6s) == 20s);
  CHECK(threshold_after_commits_of(1s) == 5s);
}

// ---- fitness

TEST_CASE_FIXTURE(
    server_node,
    "fitness: an unfit winner hands over once a fit voter has its log, and does not keep trying") {
  set_fitness({.is_unfit = true, .successors = {id_of(2)}});
  campaign();
  receive(1, vote_reply{{1}, true, {}});
  receive(2, append_accepted{{1}, progress_of(2).last_sequence, {}});
  CHECK(transferee() == no_replica);
  accept({1});
  CHECK(transferee() == no_replica);
  accept({2});
  CHECK(sent<timeout_now>(2).size() == 1);
  CHECK(has_decided(act::hands_over, because::unfit));
  advance(1100ms);
  step(raft::deadline_passed{});
  accept({1, 2});
  CHECK(propose("a").outcomes.at(0).reason == raft::reject_reason::none);
}

TEST_CASE_FIXTURE(server_node,
                  "fitness: only a stopgap or a loading leader hands over, and only to a fit voter") {
  raft::leader_fitness fitness{.is_unfit = true, .successors = {id_of(1), id_of(2)}, .preferred = id_of(2)};
  auto expected = no_replica;
  SUBCASE("it has won while it was fit") { become_leader(); }
  SUBCASE("it has recovered meanwhile") {
    set_fitness({.is_unfit = true});
    become_leader();
    set_fitness({});
  }
  SUBCASE("it was asked to lead") {
    set_fitness(fitness);
    receive(1, make_append(1, 1, {}, 0));
    receive(1, timeout_now{{1}});
    receive(1, vote_reply{{2}, true, {}});
    accept({1, 2});
  }
  SUBCASE("it is loading") {
    become_leader();
    fitness.must_hand_over = true;
    expected = id_of(2);
    SUBCASE("and chooses") {}
    SUBCASE("but is already handing over") { step(raft::transfer_leadership{expected = id_of(1)}); }
  }
  set_fitness(fitness);
  CHECK(transferee() == expected);
}

TEST_CASE_FIXTURE(server_node,
                  "fitness: after a crash of the leader, an unfit follower lets another go first") {
  set_fitness({.is_unfit = true});
  receive(1, make_append(1, 1, {}, 0));
  step(raft::connection_closed{id_of(1)});
  CHECK(sent() == 0);
  receive(2, pre_vote_request{{2}, {}, {}});
  CHECK((*this)->next_deadline() >= now() + 1s);
}

// ---- adaptive timeouts

TEST_CASE_FIXTURE(
    adaptive_node,
    "backoff: failed elections and a slow disk lengthen the wait for a winner, until there is one") {
  CHECK(vote() < 2s);
  CHECK(vote() >= 2s);
  CHECK(vote() >= 4s);
  SUBCASE("another wins") { receive(1, make_append(3, 1, {}, 0)); }
  SUBCASE("it wins itself") { become_leader(); }
  CHECK(vote() < 2s);
  CHECK(vote(2s) >= 8s);
}

TEST_CASE_FIXTURE(adaptive_node,
                  "backoff: neither a repeated vote nor a completed write postpones an election") {
  vote();
  const auto deadline = (*this)->next_deadline();
  advance(900ms);
  receive(1, make_vote_request(1, {99, 99}, true));
  step(raft::stored{});
  CHECK((*this)->next_deadline() == deadline);
}

TEST_CASE_FIXTURE(adaptive_node,
                  "backoff: a leader waits longer for a slow quorum, and recovers while it is idle") {
  campaign();
  SUBCASE("its election is slow") {
    advance(1s);
    receive(1, vote_reply{{1}, true, {}});
  }
  SUBCASE("a commit is slow") {
    receive(1, vote_reply{{1}, true, {}});
    for (int i = 0; i < 10; ++i, advance(100ms))
      step(raft::deadline_passed{});
  }
  SUBCASE("its own disk is slow") {
    receive(1, vote_reply{{1}, true, {}});
    step(raft::stored{{}, {}, 1s});
  }
  accept({1, 2});
  for (const auto start = now(); now() < start + 40s; accept({1, 2})) {
    CHECK((now() > start + 5s || (*this)->response_timeout() > 4s));
    time_out();
  }
  CHECK((*this)->response_timeout() == (*this)->settings().election_timeout_max);
}

TEST_CASE_FIXTURE(adaptive_node, "backoff: the time without a leader does not count as latency") {
  receive(1, make_append(1, 1, {}, 0, entries_with_terms({1})));
  become_leader();
  CHECK((*this)->response_timeout() == (*this)->settings().election_timeout_max);
}

TEST_CASE("stalls: a leader stays while its disk and its state machine advance, however far they lag") {
  core_fixture node(3, {.stall_margin = 3s, .replication = raft::replication_mode::all_followers});
  node.become_leader();
  node.auto_persist = false;
  for (log_index done{1}; done.value < 10; ++done) {
    node.propose("a");
    node.propose("b");
    node.accept({1, 2});
    node.advance(1s);
    node.step(raft::stored{done, {1}});
    node.step(raft::apply_progress{done});
    REQUIRE(node->role() == role_kind::leader);
  }
}

TEST_CASE("stalls: the threshold stays doubled until there has been no pause for a minute") {
  raft::stall_detector detector(3s, 16, instant{100s});
  instant now{100s};
  const auto report_for = [&](duration span) {
    for (const auto end = now + span; now < end; now = now + 1s)
      detector.on_report({}, {}, now);
    return detector.threshold();
  };
  detector.on_step_down(now);
  CHECK(report_for(50s) == 6s);
  CHECK_FALSE(detector.should_defer_campaign(now));
  CHECK(detector.should_defer_campaign(now = now + 5s));
  CHECK(report_for(50s) == 6s);
  CHECK(report_for(20s) == 3s);
}

TEST_CASE_FIXTURE(slow_leader, "stalls: a trickle and old acknowledgements do not keep a leader in office") {
  const append_accepted old{{1}, progress_of(1).last_sequence, progress_of(1).match};
  const auto limit =
      (raft::link_progress::max_election_timeouts + 4) * (*this)->settings().election_timeout_min;
  for (const auto end = now() + limit; now() < end; advance(100ms)) {
    receive(1, old);
    step(raft::link_progress{id_of(1), raft::progress_kind::reported});
  }
  CHECK_FALSE((*this)->as_leader());
}

// ---- planned changes of the membership

TEST_CASE("planner: the cluster reaches the desired voters, and keeps a quorum on the way") {
  core_cluster cluster(3, {.replication = raft::replication_mode::all_followers});
  cluster.make_leader(0);
  cluster.add_replica();
  cluster.add_replica();
  SUBCASE("new nodes vote only in pairs, and only while they respond") {
    CHECK(follow_plan(cluster, voters(4).voters) == raft::configuration{voters(3).voters, {id_of(3)}});
    cluster.crash(3);
    cluster.run_for(3s);
    CHECK(follow_plan(cluster, voters(5).voters).voters == voters(3).voters);
    cluster.restart(3);
    CHECK(follow_plan(cluster, voters(5).voters) == voters(5));
  }
  SUBCASE("a learner leaves") {
    follow_plan(cluster, voters(4).voters);
    CHECK(follow_plan(cluster, voters(3).voters) == voters(3));
  }
  SUBCASE("all voters are replaced") {
    CHECK(follow_plan(cluster, {id_of(3)}).voters == std::vector{id_of(3)});
  }
  SUBCASE("a voter stays if another has just failed") {
    cluster.crash(1);
    CHECK(follow_plan(cluster, voters(2).voters) == voters(3));
  }
}

} // namespace troupe::test::leadership_test
