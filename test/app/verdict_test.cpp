// A tool that has checked nothing says that its verdict is unknown, and does not exit with 0.

#include "test/app/sim_support.hpp"

#include <doctest/doctest.h>

namespace troupe::test::verdict_test {

namespace {

struct verdict_directory : temp_directory {
  /// Runs a shell command, which must end with status 2, and give this reason.
  void expect_unknown(const std::string& command, const std::string& reason) const {
    const auto result = run_printed(*this, command);
    std::string words;
    std::istringstream output(result.out + result.err);
    for (std::string word; output >> word;)
      words += word + ' ';
    INFO(command, ": ", words);
    CHECK(result.status == 2);
    CHECK(contains(words, reason));
  }
  void expect_pass(const std::string& command) const {
    const auto result = run_printed(*this, command);
    CHECK_MESSAGE(result.status == 0, command, ": ", result.out, result.err);
  }
};

const std::string put_and_get = R"("replicas": 3, "lifetime": 2, "seed": 1,
  "workload": [{"time": 0, "client": 0, "type": "put", "key": "k", "value": "v"},
               {"time": 1, "client": 0, "type": "get", "key": "k"}])";

} // namespace

TEST_CASE_FIXTURE(verdict_directory, "a workload without answers is inconclusive, and so is its trace") {
  write("w.json", '{' + put_and_get + '}');
  for (const auto* defect : {"mute", "ignores-gets", "correct"})
    link_replica(*this, "minimal.py", defect);
  expect_unknown("troupe-sim --replica ./mute w.json --trace t", "no request succeeded");
  expect_unknown("troupe-check trace t", "unknown: no operation succeeded");
  expect_unknown("troupe-sim --replica ./ignores-gets w.json --trace puts", "no get succeeded");
  expect_unknown("troupe-check trace puts", "unknown: no get succeeded");
  expect_unknown("troupe-trace export --to history puts | troupe-check history -", "no get succeeded");
  CHECK_FALSE(contains(run_printed(*this, "troupe-sim --replica ./mute w.json").out, "run passed"));
  expect_pass("troupe-sim --replica ./correct w.json --trace t && troupe-check trace t");
}

TEST_CASE_FIXTURE(verdict_directory,
                  "a run whose faults find no leader keeps its grade, but is inconclusive") {
  const auto replica = link_replica(*this, "minimal.py", "names-no-leader");
  write("kill.json", '{' + put_and_get + R"(, "events": [{"type": "kill_leader", "time": 1.5},
    {"type": "part_hard", "time": 1.6}]})");
  // The longer run also shows that this replica breaks a rule of Raft.
  for (const auto& [scenario, status] : {std::pair("crash-4", 1), {"kill.json", 2}}) {
    const auto result = simulate(*this, {"--replica", replica, scenario, "--seed", "1"});
    CAPTURE(result.out);
    CHECK(result.status == status);
    CHECK(contains(result.out, "left something untested"));
    CHECK(result.run()["passed"].GetBool());
    CHECK(contains(result.out, "no replica ever named a leader"));
  }
}

TEST_CASE_FIXTURE(verdict_directory,
                  "a run is inconclusive if the rule that it must keep cannot be checked") {
  write("w.json", '{' + put_and_get + R"(, "fails_on": "double-vote"})");
  expect_unknown("troupe-sim w.json --replica " + link_replica(*this, "minimal.py", "correct"),
                 "double-vote was not checked");
}

TEST_CASE_FIXTURE(verdict_directory, "a chaos search in which no named fault occurs is inconclusive") {
  expect_unknown("troupe-sim chaos --seed 1 --runs 1 --for 0.1 --faults throttle", "none of the faults");
  expect_pass("troupe-sim chaos --seed 1 --runs 10 --for 0.1 --faults throttle");
}

TEST_CASE_FIXTURE(verdict_directory, "a drill that expects nothing and gets no reply is inconclusive") {
  write("idle.txt", "start 3 replicas\ncrash 2 3\nput x=1\n");
  write("replies.txt", "start 3 replicas\nput x=1\n");
  write("fails.txt", "start 3 replicas\nexpect leader 2\n");
  expect_unknown("troupe-sim drill replies.txt idle.txt", "nothing to check");
  expect_unknown("troupe-sim drill idle.txt --trace t > /dev/null; troupe-check trace t",
                 "linearizability: unknown");
  expect_pass("troupe-sim drill replies.txt");
  CHECK(run_printed(*this, "troupe-sim drill fails.txt idle.txt").status == 1);
}

TEST_CASE_FIXTURE(verdict_directory, "a part of a trace neither passes nor becomes a history") {
  expect_pass("troupe-sim simple-1 --seed 1 --trace whole");
  expect_pass("sed '3000s/^/x/' whole > damaged; head -n 3000 whole > cut; sed 2,3000d whole > late");
  for (const auto& [name, reason] : {std::pair<std::string, std::string>{"damaged", "damaged is damaged"},
                                     {"cut", "cut is missing the end"},
                                     {"late", "late is missing the start"}})
    for (const std::string streamed_or_loaded : {" ", " --run 1 "}) {
      write("h", "an earlier history");
      expect_unknown("troupe-trace export --to history -o h" + streamed_or_loaded + name, reason);
      CHECK((file_contents(*this / "h") == "an earlier history"));
    }
  expect_unknown("troupe-check trace cut", "cut is missing the end");
  expect_unknown("troupe-trace diff damaged damaged", "damaged is damaged");
  expect_unknown("troupe-trace diff cut cut", "cut is missing the end");
  expect_unknown("head -n 1 whole > empty; troupe-trace diff empty empty", "nothing to compare");
}

TEST_CASE_FIXTURE(verdict_directory, "a trace with lost or repeated lines opens, but gets no verdict") {
  write("w.json", '{' + put_and_get + '}');
  for (const auto& run : {std::string(), "--replica " + link_replica(*this, "minimal.py", "correct")}) {
    expect_pass("troupe-sim w.json --trace whole " + run + " && troupe-check trace whole");
    for (const auto& [edit, reason] :
         {std::pair<std::string, std::string>{"9d", "t is damaged: the original line 9 is missing"},
          {"7,10d", "the original lines 7 to 10 are missing"},
          {"9p", "the original line 9 is repeated"},
          {"'8{h;d};9G'", "the original line 8 is missing"},
          {"2d", "missing the start"}}) {
      expect_pass("sed " + edit + " whole > t && troupe-trace show t | grep -q ' end'");
      expect_unknown("troupe-check trace t", reason);
      expect_unknown("troupe-trace export --to history t", reason);
    }
  }
}

TEST_CASE_FIXTURE(verdict_directory,
                  "a lost or repeated record is no violation, with or without line numbers") {
  write("w.json", R"({"replicas": 3, "lifetime": 2, "requests": 20, "mix": 0, "seed": 1})");
  expect_pass("troupe-sim w.json --trace new");
  expect_pass(
      R"(sed -E 's/,"line":[0-9]+//' new > old && troupe-check trace old && troupe-trace diff old new)");
  const std::string commit = R"($(grep -n '"type":"committed"' new | sed -n '7s/:.*//p'))";
  expect_unknown("sed " + commit + "d new | troupe-check trace -", "is missing");
  expect_unknown("sed " + commit + "p old | troupe-check trace -", "is repeated");
  expect_unknown("sed 100,200d old | troupe-check trace -", "is missing");
}

TEST_CASE_FIXTURE(verdict_directory, "a filtered trace still has the violation that its run has recorded") {
  const auto result =
      run_printed(*this, "troupe-sim drill " TROUPE_TEST_DIR
                         "/drills/pitfall-02-forgotten-vote.txt --trace t; sed 9d t | troupe-check trace -");
  CHECK(result.status == 1);
  CHECK(contains(result.out, "violation recorded by the run"));
}

TEST_CASE_FIXTURE(verdict_directory, "each part of a protocol file that never matches is reported") {
  write("p.json", R"json({
    "vote_request": [{"type": "request_vote", "term": "Term", "last_index": "last"}],
    "vote": [{"type": "Vote"}, {"type": "vote", "where": {"denied": "(absent)"}}, {"type": "vote"}],
    "append": [{"type": "append", "term": "term", "entries": "items"}],
    "append_ack": [{"type": "append_reply", "where": {"success": "True"}}]})json");
  const auto result = simulate(*this, {"--replica", link_replica(*this, "variant.py", "correct"), "simple-1",
                                       "--seed", "1", "--protocol", "p.json"});
  CHECK(result.status == 2);
  for (const auto* mismatch : {R"(vote_request[0]: none of its messages has a number in the field "Term")",
                               R"(vote_request[0]: none of its messages has a number in the field "last")",
                               R"(vote[0]: no message has the type "Vote")",
                               R"(vote[1]: no message of that type has the field "denied")",
                               "vote[2]: each of its messages matches an earlier pattern",
                               R"(append[0]: none of its messages has the field "items")",
                               R"(append_ack[0]: no message of that type has the values in "where")"})
    CHECK_MESSAGE(contains(result.out, mismatch), mismatch, " in ", result.out);
}

TEST_CASE_FIXTURE(verdict_directory, "diagnose does not call a misspelt protocol file recognized") {
  write("p.json", R"({"vote": [{"type": "Vote", "term": "term"}]})");
  expect_unknown(
      "troupe-sim diagnose --seed 1 --only rival-candidates --protocol p.json --json report --replica " +
          link_replica(*this, "variant.py", "double-vote"),
      R"(vote[0]: no message has the type "Vote")");
  CHECK(contains(file_contents(*this / "report"), R"("recognized": false)"));
}

TEST_CASE_FIXTURE(verdict_directory, "diagnose accepts the protocol file that it has written") {
  const auto command =
      "troupe-sim diagnose --seed 1 --only survey --replica " + link_replica(*this, "variant.py", "correct");
  expect_pass(command + " && " + command + " --protocol troupe-failures/protocol.json");
}

} // namespace troupe::test::verdict_test
