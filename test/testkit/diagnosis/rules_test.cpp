// Tests the rules that follow values, and their safeguards against false accusations.

#include "test/testkit/diagnosis/written_run.hpp"

namespace troupe::test::diagnosis_test {

TEST_CASE_FIXTURE(first_term, "rules: the paper's Figure 8 breaks none") {
  elect(0, 2, {1, 2, 3, 4}); // (a)
  put(0, "ofterm2");
  replicate(0, 2, {1}, "ofterm2");
  elect(4, 3, {2, 3}); // (b): no message shows the new entry
  put(4, "ofterm3");
  elect(0, 4, {1, 2, 3}); // (c)
  replicate(0, 4, {2}, "ofterm2");
  SUBCASE("(d): the entry on a majority is overwritten") {
    elect(4, 5, {1, 2, 3});
    replicate(4, 5, {0, 1, 2, 3}, "ofterm3");
    elect(3, 6, {0, 1, 2});
    ask(3);
    answer(3, "ofterm3");
    CHECK(verdict().empty());
  }
  SUBCASE("(e): after an entry of term 4, the same election is a violation") {
    store(0, 4, {1, 2}, "ofterm4");
    elect(4, 5, {1, 2, 3});
    CHECK(verdict() == "vote-for-stale-log");
  }
}

TEST_CASE_FIXTURE(first_term, "rules: a winner can read too early before its first heartbeat") {
  store(0, 1, {1, 2}, "newvalue");
  elect(1, 2, {2, 3});
  ask(1);
  answer(1, "oldvalue");
  CHECK(verdict() == "read-before-commit!");
}

TEST_CASE_FIXTURE(first_term, "rules: a value that arrives after the election does not excuse the voters") {
  store(0, 1, {1, 2}, "newvalue");
  elect(3, 2, {2, 4});
  offer(0, 1, 3, "newvalue");
  ask(3);
  answer(3, "oldvalue");
  CHECK(verdict() == "vote-for-stale-log!");
}

TEST_CASE_FIXTURE(first_term,
                  "rules: a candidate has the value of a stale append only if it has accepted it") {
  store(0, 1, {1, 2}, "newvalue");
  elect(3, 2, {4});
  offer(0, 1, 3, "newvalue");
  std::string expected = "vote-for-stale-log!";
  SUBCASE("it ignores the append") {}
  SUBCASE("it accepts the append") {
    wait();
    offer(0, 1, 3, "newvalue");
    send(3, 0, "accepted", 1);
    expected = "stale-term-accepted";
  }
  SUBCASE("its reply is not understood") {
    send(3, 0, "unknown", 2);
    expected = "";
  }
  elect(3, 3, {2, 4});
  ask(3);
  answer(3, "oldvalue");
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: an answer is not stale if another order of the requests explains it") {
  elect(1, 2, {2, 3});
  SUBCASE("the get was sent first") {
    ask(0);
    store(1, 2, {2, 3}, "newvalue");
    answer(0, "oldvalue");
  }
  SUBCASE("an unanswered put has the value") {
    put(0, "unanswered");
    replicate(0, 1, {4}, "unanswered");
    offer(1, 2, 2, "unanswered");
    store(1, 2, {2, 3}, "newvalue");
    ask(0);
    answer(0, "unanswered");
  }
  CHECK(verdict().empty());
}

TEST_CASE_FIXTURE(first_term, "rules: an unrelated violation is not called the cause of a failure") {
  store(0, 1, {1}, "newvalue");
  replicate(0, 1, {2, 3, 4}, "newvalue");
  ask(0);
  answer(0, "oldvalue");
  CHECK(verdict() == "ack-before-majority");
}

TEST_CASE_FIXTURE(first_term,
                  "rules: a reply that only tells an old leader of the new term accepts nothing") {
  elect(1, 2, {2, 3});
  offer(0, 1, 2, "oldvalue");
  send(2, 0, "accepted", 2);
  CHECK(verdict().empty());
  send(2, 0, "accepted", 1);
  CHECK(verdict() == "stale-term-accepted");
}

TEST_CASE_FIXTURE(first_term, "rules: a replica has led a term only if it has sent appends in it") {
  bool has_led = false;
  SUBCASE("it adopts the next term as a leader") {
    elect(1, 2, {2, 3});
    offer(1, 2, 2, "");
    has_led = true;
  }
  SUBCASE("its votes arrive in the next term") {
    for (const int voter : {2, 3})
      send(1, voter, "ask", 2);
    send(1, 4, "ask", 3);
    for (const int voter : {2, 3})
      send(voter, 1, "vote", 2);
  }
  offer(1, 3, 2, "");
  REQUIRE(verdict() == "leader-without-majority");
  CHECK(analyze().findings.front().summary.ends_with("It had led the term before.") == has_led);
}

TEST_CASE_FIXTURE(first_term, "rules: a candidate may ignore the votes of a term that it has left") {
  for (const int term : {2, 4}) {
    for (const int voter : {2, 3})
      send(1, voter, "ask", term);
    send(1, 4, "ask", term + 1);
    for (const int voter : {2, 3})
      send(voter, 1, "vote", term);
    wait();
  }
  send(1, 4, "ask", 6);
  CHECK(verdict().empty());
}

TEST_CASE_FIXTURE(written_run, "grades: an unanswered put is followed only as far as the messages show it") {
  elect(4, 1, {1, 2});
  replicate(4, 1, {1, 2}, "");
  elect(0, 2, {1, 2, 3, 4});
  put(0, "newvalue");
  std::string fate;
  SUBCASE("the winner never acts as the leader") {
    fate = "1 delivered, but neither answered nor redirected";
  }
  SUBCASE("no append shows it") {
    offer(0, 2, 1, "");
    fate = "1 delivered to a leader, but not answered";
  }
  SUBCASE("one peer gets it") {
    offer(0, 2, 1, "newvalue");
    send(0, 2, "append", R"("term":2,"entries":["might-be-any-encoded-entry"])");
    fate = "1 sent on, but not to a majority";
  }
  SUBCASE("two peers get it") {
    replicate(0, 2, {1, 2}, "newvalue");
    fate = "1 sent on to a majority, but not answered";
  }
  course::scenario scenario;
  scenario.benchmarks.emplace();
  course::run_stats stats;
  stats.puts = stats.puts_unanswered = 1;
  std::string text;
  for (const auto& grade : analyze(scenario, stats).grades)
    text += grade.text();
  CHECK_MESSAGE(text.find(fate) != text.npos, text);
}

TEST_CASE("rules: any bytes can be read as a message") {
  const std::string deep = R"({"a":)" + std::string(100'000, '[') + std::string(100'000, ']') + '}';
  for (const auto& bytes : {std::string("[1, 2]"), std::string("\xff{"), deep})
    CHECK(diagnosis::read_body(bytes).undecoded_bytes > 0);
  CHECK(diagnosis::read_body(R"({"a": "{\"term\": 7.0}"})").number("a.term") == 7);
}

TEST_CASE_FIXTURE(first_term, "rules: a replica has one vote in a term") {
  elect(1, 2, {3});
  std::string expected;
  SUBCASE("it votes twice") {
    elect(2, 2, {3});
    expected = "double-vote";
  }
  SUBCASE("it has restarted") {
    restart(3);
    elect(2, 2, {3});
  }
  SUBCASE("the second is a pre-vote") {
    wait();
    send(2, 3, "sound_out", 2);
    send(3, 2, "vote", 2);
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(
    first_term,
    "rules: a vote is for a stale log only if the voter still has an entry that the candidate cannot have") {
  std::string expected;
  SUBCASE("it is") {
    store(0, 1, {1, 2}, "newvalue");
    expected = "vote-for-stale-log";
  }
  SUBCASE("a snapshot has reached the candidate") {
    store(0, 1, {1, 2}, "newvalue");
    send(client, 0, "put", R"("MID":"N","key":"other","value":"newest")");
    send(0, 3, "snapshot", R"("k":"newest")");
  }
  SUBCASE("a later leader has reached the voter") {
    put(0, "newvalue");
    replicate(0, 1, {1}, "newvalue");
    elect(2, 2, {3, 4});
    offer(2, 2, 1, "");
  }
  SUBCASE("the voter was the leader, and has not counted the entry") {
    elect(1, 2, {2, 4});
    put(1, "newvalue");
    offer(1, 2, 2, "newvalue");
  }
  SUBCASE("the acknowledgement may be for another append") {
    wait();
    put(0, "newvalue");
    offer(0, 1, 1, "newvalue");
    offer(0, 1, 1, "oldvalue");
    send(1, 0, "accepted", 1);
  }
  SUBCASE("the entry may be of an earlier term") {
    put(2, "newvalue");
    elect(2, 2, {0, 4});
    replicate(2, 2, {1}, "newvalue");
  }
  elect(3, 3, {1});
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: a winner has to lead, unless its timer expires just then") {
  duration pause = 1s;
  std::string expected;
  SUBCASE("it had time") { expected = "votes-ignored"; }
  SUBCASE("it had none") { pause = 10ms; }
  for (const int term : {2, 4}) {
    elect(1, term, {2, 3});
    wait(pause);
    send(1, 4, "ask", term + 1);
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: a deposed leader is accused only of its own answers") {
  elect(1, 2, {2, 3});
  store(1, 2, {2, 3}, "newvalue");
  ask(0);
  std::string expected;
  SUBCASE("it answers") {
    answer(0, "oldvalue");
    expected = "read-by-deposed-leader!";
  }
  SUBCASE("it names another leader") {
    send(0, client, "ok", R"("MID":"G","value":"oldvalue","leader":"0001")");
  }
  SUBCASE("it may pass on an answer") {
    send(0, 1, "forward", 1);
    answer(0, "oldvalue");
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: a put that was forwarded twice may take effect again") {
  elect(1, 2, {2, 3});
  store(1, 2, {2, 3}, "newvalue");
  std::string expected;
  SUBCASE("it was not") { expected = "read-by-deposed-leader!"; }
  SUBCASE("it was") {
    for (const int leader : {0, 1})
      send(4, leader, "forward", R"("value":"oldvalue")");
  }
  SUBCASE("it was, inside replies to appends") {
    for (const int leader : {1, 2})
      send(0, leader, "refused", R"("puts":["oldvalue"])");
  }
  SUBCASE("replies only echo it") {
    for (const int leader : {0, 1})
      send(4, leader, "refused", R"("entries":["oldvalue"])");
    expected = "read-by-deposed-leader!";
  }
  read(0, "oldvalue");
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(
    first_term, "rules: a read is too early only if the leader has the put, and cannot know of its commit") {
  store(0, 1, {1, 2}, "newvalue");
  std::string expected;
  SUBCASE("it is") {
    elect(1, 3, {2, 3});
    expected = "read-before-commit!";
  }
  SUBCASE("a leader without the put has reached it") {
    wait();
    send(3, 0, "ask", 2);
    send(3, 4, "ask", 2);
    send(0, 3, "unknown", 2);
    send(4, 3, "vote", 2);
    offer(3, 2, 1, "");
    elect(1, 3, {2, 3});
  }
  SUBCASE("it has been told of the commit") {
    offer(0, 1, 1, "");
    elect(1, 3, {2, 3});
  }
  SUBCASE("it may have committed a no-op") {
    elect(1, 3, {2, 3});
    replicate(1, 3, {2, 3}, "no-op");
  }
  read(1, "oldvalue");
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: a replaced entry must not be applied") {
  put(0, "replaced");
  replicate(0, 1, {1}, "replaced");
  std::string expected;
  SUBCASE("it is applied later") { expected = "unchecked-commit!"; }
  SUBCASE("it was applied at once, which is another bug") {
    read(0, "replaced");
    expected = "uncommitted-read";
  }
  elect(2, 2, {3, 4});
  store(2, 2, {1, 3}, "newvalue");
  elect(1, 3, {2, 3});
  read(1, "replaced");
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: a vote is stale only if its request was when it arrived") {
  std::string expected;
  SUBCASE("it was") {
    elect(1, 3, {3});
    elect(2, 2, {3});
    expected = "stale-term-accepted";
  }
  SUBCASE("only the vote shows the higher term") {
    send(1, 3, "ask", 3);
    wait();
    send(2, 3, "ask", 2);
    send(3, 2, "vote", 3);
    expected = "stale-term-accepted";
  }
  SUBCASE("the reply is late") {
    send(2, 3, "ask", 2);
    elect(1, 3, {3});
    send(3, 2, "vote", 3);
  }
  SUBCASE("it is a pre-vote") {
    elect(1, 3, {3});
    send(2, 3, "sound_out", 2);
    send(3, 2, "vote", 2);
  }
  SUBCASE("it repeats a vote of the higher term") {
    elect(2, 3, {3});
    wait();
    send(2, 3, "ask", 2);
    send(3, 2, "vote", 3);
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: a follower must not answer from its own state") {
  store(0, 1, {1, 2}, "newvalue");
  ask(4);
  std::string expected;
  SUBCASE("it does") { expected = "read-by-follower!"; }
  SUBCASE("it is a proxy") { send(4, 0, "forward", 1); }
  answer(4, "oldvalue");
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: one is exercised only where a replica with that bug would show it") {
  using enum diagnosis::rule;
  offer(0, 1, 1, "");
  elect(1, 2, {2, 3});
  read(1, "oldvalue");
  read(0, "oldvalue");
  for (const auto which :
       {ack_before_majority, leader_without_majority, read_before_commit, read_by_deposed_leader})
    CHECK_FALSE(analyze().exercised.contains(which));
  store(1, 2, {2, 3}, "newvalue");
  ask(0);
  put(1, "pending");
  replicate(1, 2, {4}, "pending");
  elect(2, 3, {0, 3});
  ask(2);
  elect(4, 4, {3});
  for (const auto which :
       {ack_before_majority, leader_without_majority, read_before_commit, read_by_deposed_leader})
    CHECK(analyze().exercised.contains(which));
}

} // namespace troupe::test::diagnosis_test
