// Tests the findings about crashes, stalls and grades.

#include "test/testkit/diagnosis/written_run.hpp"
#include "testkit/diagnosis/error_output.hpp"

namespace troupe::test::diagnosis_test {

TEST_CASE_FIXTURE(short_timeouts, "rules: a replica without a leader campaigns") {
  std::string expected;
  SUBCASE("old heartbeats keep it from that") {
    campaign(1, 2, {1, 4});
    beat(0, 1, {1, 2, 3, 4}, 25);
    expected = "no-campaign";
  }
  SUBCASE("the heartbeats are valid") { beat(0, 1, {1, 2, 3, 4}, 25); }
  SUBCASE("it backs off") {
    for (int term = 2; term < 5; ++term) {
      campaign(1, term, {1, 4});
      beat(0, 1, {1, 2, 3, 4}, 3 << term);
    }
  }
  SUBCASE("nobody needs a leader") { wait(3s); }
  SUBCASE("a client waits") {
    failure = course::failure_kind::no_progress;
    wait(3s);
    ask(1);
    expected = "no-campaign!";
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(short_timeouts, "rules: a higher term ends a leadership") {
  std::string type = "refused";
  std::string expected;
  SUBCASE("replies have it") { expected = "term-ignored"; }
  SUBCASE("requests for votes may be ignored") { type = "ask"; }
  for (int round = 0; round < 6; ++round) {
    send(1, 0, type, 2);
    beat(0, 1, {2, 3, 4}, 1);
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(short_timeouts, "rules: a candidate yields to the leader of its term") {
  wait(200ms);
  campaign(1, 2, {1, 4});
  campaign(2, 2, {1, 4}, {3, 4});
  beat(2, 2, {1}, 3);
  std::string expected;
  SUBCASE("it does not") { expected = "leader-ignored"; }
  SUBCASE("the leader has fallen silent") { wait(300ms); }
  SUBCASE("the leader hands over") { send(2, 1, "timeout_now", 2); }
  campaign(1, 3, {1, 4});
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(short_timeouts, "rules: a free vote goes to a candidate that is up to date") {
  std::string expected;
  SUBCASE("it does not") {
    campaign(1, 2, {1, 4});
    expected = "needless-refusal";
  }
  SUBCASE("a lease may bind the voter") {}
  SUBCASE("the voter is ahead") {
    copy(0, 1, {1}, {1, 4}, {"value5"});
    campaign(1, 2, {1, 5});
  }
  SUBCASE("the voter has led since its request") { campaign(1, 2, {1, 4}, {3, 4}); }
  SUBCASE("the voter is in a higher term") { campaign(1, 9, {1, 4}); }
  for (const int term : {3, 4, 5}) {
    request(2, term, {1, 4}, 1);
    wait(300ms);
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(short_timeouts, "rules: a lost entry is sent again") {
  append(0, 1, 1, {1, 4}, {"value5"});
  lose();
  std::string expected;
  SUBCASE("it is not") { expected = "slow-repair"; }
  SUBCASE("a majority has it, and nothing follows") {
    copy(0, 1, {2, 3}, {1, 4}, {"value5"});
    acknowledge(0, "value5");
  }
  beat(0, 1, {1, 2, 3, 4}, 15);
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(short_timeouts, "rules: a committed put is answered") {
  copy(0, 1, {1, 2}, {1, 4}, {"value5", "value6", "value7"});
  std::string expected;
  SUBCASE("it is not") {
    beat(0, 1, {1, 2, 3, 4}, 8);
    expected = "unanswered-commit";
  }
  SUBCASE("the leader has stopped leading") { wait(800ms); }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(short_timeouts, "rules: a live leader is not challenged again and again") {
  for (int term = 1; term <= 5; ++term) {
    beat((term - 1) % 2, term, {term % 2, 2, 3, 4}, 1);
    wait(200ms);
    campaign(term % 2, term + 1, {1, 4}, {2, 3});
  }
  CHECK(verdict() == "election-churn");
}

TEST_CASE_FIXTURE(short_timeouts, "rules: a client is not kept in a loop") {
  std::string expected;
  SUBCASE("of failures") {
    reject_in_loop(1, "fail");
    expected = "fails-while-leaderless";
  }
  SUBCASE("of redirects") {
    reject_in_loop(1, "redirect");
    expected = "stale-redirects";
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: messages are needless from tier 2 on") {
  course::scenario scenario;
  scenario.benchmarks.emplace().total_msgs = {10, 20, 30};
  for (course::run_stats stats; const std::uint64_t count : {19U, 20U}) {
    stats.total_msgs = count;
    CHECK((analyze(scenario, stats).find(diagnosis::rule::needless_messages) != nullptr) == (count == 20));
  }
}

TEST_CASE_FIXTURE(first_term, "rules: each distinct crash is a finding, with the last message") {
  ask(1);
  for (const auto* error : {"KeyError: 'a'", "KeyError: 'b'", "IndexError: list index out of range"})
    crash(1, {"Traceback (most recent call last):", R"(  File "./kv", line 7, in run)", error});
  const auto findings = analyze().findings;
  REQUIRE(findings.size() == 2);
  CHECK(findings[0].summary == R"(0001 ended with KeyError: 'a', after a message of type "get".)");
  CHECK(findings[0].count == 2);
}

TEST_CASE("an error's place is its innermost frame outside the language's library") {
  const auto place_in = [](const std::vector<std::string>& lines) {
    return diagnosis::read_error(lines).place;
  };
  CHECK(place_in({"Traceback (most recent call last):", R"(  File "kv", line 9, in main)",
                  R"(  File "kv", line 4, in send)",
                  R"(  File "/usr/lib/python3.11/json/encoder.py", line 180, in default)",
                  "TypeError: set"}) == "kv:4");
  CHECK(place_in({"panic: runtime error: index out of range [3]", "goroutine 1 [running]:",
                  "\t/go/src/runtime/panic.go:11", "\t/kv/main.go:52 +0x1d"}) == "/kv/main.go:52");
  CHECK(place_in({R"(Exception in thread "main" java.lang.NullPointerException)",
                  "\tat Replica.run(Replica.java:31)"}) == "Replica.java:31");
  CHECK(place_in({"raft.rb:12:in `apply': undefined method `[]' for nil (NoMethodError)"}) == "raft.rb:12");
  CHECK(place_in({"Traceback ("}).empty());
  CHECK(place_in({}).empty());
}

TEST_CASE("an error's reason may be on its next line") {
  for (const std::string reason : {"index out of bounds", "unwrap on an Error: closed"}) {
    const auto error =
        diagnosis::read_error({"thread 'main' panicked at src/main.rs:9:5:", reason, "note: run with"});
    CHECK(error.text == "panic: " + reason);
    CHECK(error.place == "src/main.rs:9");
  }
  CHECK(diagnosis::read_error({"thread 'main' panicked at src/main.rs:9:5:"}).place == "src/main.rs:9");
  CHECK(diagnosis::read_error({"terminate called after throwing an instance of 'e'", "  what():  map::at"})
            .text == "exception: map::at");
}

TEST_CASE_FIXTURE(four_entries, "recognition and analysis end when they are asked to") {
  auto run = transcript();
  run.must_stop = [] { return true; };
  CHECK_THROWS_AS(diagnosis::recognize({&run}, {}), diagnosis::interrupted);
  CHECK_THROWS_AS(diagnosis::analyze(run, {}, {}, {}), diagnosis::interrupted);
}

} // namespace troupe::test::diagnosis_test
