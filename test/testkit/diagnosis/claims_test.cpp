// A rule counts as exercised, or as the proven cause of a failure, only if the run shows that.

#include "test/testkit/diagnosis/written_run.hpp"

namespace troupe::test::diagnosis_test {

TEST_CASE_FIXTURE(short_timeouts,
                  "claims: an orderly change of the leader exercises none of the rules for conflicts") {
  read(0, "oldvalue");
  read(4, "oldvalue");
  beat(0, 1, {1, 2, 3, 4}, 3);
  wait(400ms);
  campaign(1, 2, {1, 4}, {0, 2, 3, 4});
  copy(1, 2, {0, 2, 3, 4}, {1, 4}, {"newvalue"});
  acknowledge(1, "newvalue");
  read(1, "newvalue");
  beat(1, 2, {0, 2, 3, 4}, 9);
  const auto result = analyze();
  using enum rule;
  for (const auto which : {accepted_mismatch,
                           ack_beyond_append,
                           applied_twice,
                           double_vote,
                           kept_conflict,
                           dropped_entry,
                           leader_without_majority,
                           needless_refusal,
                           no_campaign,
                           old_term_commit,
                           phantom_entry,
                           read_before_commit,
                           read_by_deposed_leader,
                           read_by_follower,
                           skipped_entry,
                           stale_term_accepted,
                           term_ignored,
                           unanswered_commit,
                           unchecked_commit,
                           uncommitted_read,
                           vote_for_stale_log,
                           votes_ignored}) {
    CAPTURE(std::string(describe(which).name));
    CHECK_FALSE(result.exercised.contains(which));
  }
}

TEST_CASE_FIXTURE(short_timeouts, "claims: a rule is exercised by its situation") {
  copy(0, 1, {1, 2}, {1, 4}, {"newvalue"});
  auto which = rule::crash;
  SUBCASE("a follower is asked for a put that it lacks") {
    which = rule::read_by_follower;
    acknowledge(0, "newvalue");
    ask(4);
  }
  SUBCASE("a candidate is behind") {
    which = rule::vote_for_stale_log;
    request(4, 2, {1, 4}, 1);
  }
  SUBCASE("two candidates ask one voter") {
    which = rule::double_vote;
    campaign(1, 2, {1, 5}, {3});
    request(2, 2, {1, 5}, 3);
  }
  SUBCASE("an append is of an old term") {
    which = rule::stale_term_accepted;
    campaign(1, 2, {1, 5}, {3});
    wait();
    beat(0, 1, {3}, 1);
  }
  SUBCASE("a leader is told of a higher term") {
    which = rule::term_ignored;
    for (const int peer : {1, 2, 3, 4})
      send(peer, 0, "refused", 2);
  }
  SUBCASE("a leader is asked for an open put") {
    which = rule::uncommitted_read;
    put(0, "doubtful");
    ask(0);
  }
  wait();
  CHECK(analyze().exercised.contains(which));
}

TEST_CASE_FIXTURE(
    first_term,
    "claims: a vote for a stale log is the cause only if it has elected a leader without the put") {
  store(0, 1, {1, 2}, "newvalue");

  bool is_cause = false;
  SUBCASE("it has") {
    elect(3, 2, {4, 1});
    is_cause = true;
  }
  SUBCASE("the candidate has lost") { elect(3, 2, {1}); }
  SUBCASE("the vote was lost") {
    elect(3, 2, {4, 1});
    lose();
    offer(3, 2, 4, "");
  }
  SUBCASE("the voter lacked the missed put too") {
    store(0, 1, {2}, "newest");
    elect(3, 2, {4, 1});
  }
  read(3, "oldvalue");
  CHECK(is_accused_of(rule::vote_for_stale_log));
  CHECK((analyze().proven_cause() == rule::vote_for_stale_log) == is_cause);
}

TEST_CASE_FIXTURE(first_term,
                  "claims: a leader without a majority is the cause only if it lacked an earlier put") {
  bool is_cause = false;
  const auto usurp = [&] {
    elect(3, 2, {4});
    offer(3, 2, 4, "");
  };
  SUBCASE("it did") {
    store(0, 1, {1, 2}, "newvalue");
    usurp();
    is_cause = true;
  }
  SUBCASE("it had the put") {
    store(0, 1, {1, 3}, "newvalue");
    usurp();
  }
  SUBCASE("the put is its own") {
    usurp();
    store(3, 2, {1, 2}, "newvalue");
  }
  SUBCASE("the put is of a later term") {
    usurp();
    elect(1, 3, {0, 2});
    store(1, 3, {0, 2}, "newvalue");
  }
  read(3, "oldvalue");
  CHECK(is_accused_of(rule::leader_without_majority));
  CHECK((analyze().proven_cause() == rule::leader_without_majority) == is_cause);
}

TEST_CASE_FIXTURE(first_term,
                  "claims: a double vote is the cause only if it has made two leaders in the put's term") {
  bool is_cause = false;
  SUBCASE("it has") {
    elect(1, 2, {0, 2});
    elect(3, 2, {4, 2});
    store(1, 2, {0, 2}, "newvalue");
    is_cause = true;
  }
  SUBCASE("the second candidate has lost") {
    elect(1, 2, {0, 2});
    elect(4, 2, {2});
    store(1, 2, {0, 2}, "newvalue");
    elect(3, 3, {0, 4});
  }
  SUBCASE("the first has") {
    elect(4, 2, {2});
    elect(1, 2, {0, 2});
    store(1, 2, {0, 2}, "newvalue");
    elect(3, 3, {0, 4});
  }
  SUBCASE("the put is of another term") {
    elect(1, 2, {0, 2});
    elect(3, 2, {4, 2});
    elect(1, 3, {0, 2});
    store(1, 3, {0, 2}, "newvalue");
    elect(3, 4, {0, 4});
  }
  read(3, "oldvalue");
  CHECK(is_accused_of(rule::double_vote));
  CHECK((analyze().proven_cause() == rule::double_vote) == is_cause);
}

} // namespace troupe::test::diagnosis_test
