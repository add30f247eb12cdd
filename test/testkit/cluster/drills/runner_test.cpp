#include "test/support/property.hpp"
#include "testkit/cluster/drills/run_drill.hpp"
#include "testkit/cluster/drills/session.hpp"

#include <algorithm>

namespace troupe::test::runner_test {

using namespace troupe::testkit::drills;

namespace {

std::string failure_report(const std::string& text) {
  const auto failure = run_drill(parse(text, "s.txt"));
  return failure ? describe(*failure, "s.txt") : "";
}

/// Runs `lines` on three replicas led by replica 1, and returns the first three lines of the failure report.
std::string failure_summary(const std::string& lines) {
  const auto all = failure_report("start 3 replicas\nelect 1\ndeliver all\n" + lines + "\n");
  std::size_t end = 0;
  for (int i = 0; i < 3 && end != all.npos; ++i)
    end = all.find('\n', end + 1);
  return all.substr(0, end);
}

std::string expected_summary(int line, const std::string& statement, const std::string& expected,
                             const std::string& actual) {
  return "s.txt:" + std::to_string(line) + ": " + statement + "\n  expected: " + expected +
         "\n  actual:   " + actual;
}

/// Checks that the statement fails with this report.
void check_failure(const std::string& statement, const std::string& expected, const std::string& actual) {
  CHECK(failure_summary(statement) == expected_summary(4, statement, expected, actual));
}

} // namespace

TEST_CASE("drill: satisfied expectations report no failure") {
  CHECK(failure_report(
            "start 3 replicas\nelect 1\ndeliver all\nexpect leader 1\nexpect term all: 1\nexpect log all: 1\n"
            "expect commit 1: 1\nexpect role 2 3: follower\nexpect follows all: 1\nexpect vote 2: 1\n"
            "expect no append_request in flight\nexpect 2 vote_request sent\n") == "");
}

TEST_CASE("drill: the narrator tells that a replica has resumed before what it then does") {
  std::vector<std::string> events;
  const auto narrator = [&](const narration& event) {
    if (event.text.starts_with("3 "))
      events.push_back(event.text);
  };
  session played("s.txt", {.narrator = narrator});
  REQUIRE_FALSE(played.add("start 3 replicas\npause 3\nelect 1\nrun 100 ms\nresume 3\n"));
  REQUIRE(events.size() > 2);
  CHECK(events[0] == "3 is paused");
  CHECK(events[1] == "3 is running");
}

TEST_CASE("drill: a failed expectation reports the line and the expected and actual values") {
  check_failure("expect leader 2", "leader 2", "leader 1");
  check_failure("expect no leader", "no leader", "leader 1");
  check_failure("expect role 1 2: leader", "role of 2: leader", "role of 2: follower");
  check_failure("expect term 3: 2", "term of 3: 2", "term of 3: 1");
  check_failure("expect vote 1: 2", "vote of 1: 2", "vote of 1: 1");
  check_failure("expect follows 2: none", "leader of 2: none", "leader of 2: 1");
  check_failure("expect log 2: 1 1", "log of 2: 1 1", "log of 2: 1");
  check_failure("expect log 2:", "log of 2: (empty)", "log of 2: 1");
  check_failure("expect commit 1: 7", "commit of 1: 7", "commit of 1: 1");
  check_failure("expect value x at 2: 5", "x = \"5\" at 2", "x = \"\" at 2");
  check_failure("expect 3 append_request sent", "3 matching messages sent", "2 matching messages sent");
  check_failure("expect 1 append_request in flight", "1 matching messages in flight",
                "0 matching messages; no messages in flight");
  check_failure("deliver vote_request", "at least one matching message in flight", "no messages in flight");
  check_failure("timeout 1", "replica 1 is not the leader", "it is the leader");
  check_failure("restart 1", "replica 1 is down", "it is running");
  check_failure("expect voters 2: 1 2", "voters of 2: 1 2", "voters of 2: 1 2 3");
  check_failure("expect learners 2: 1", "learners of 2: 1", "learners of 2: none");
  check_failure("expect decision 1: steps_down because quorum_lost",
                "decision of 1: steps_down because quorum_lost",
                "decisions of 1: commits because stored_by_majority");
  check_failure("expect rejection 1: \"x\"", "1 rejects: x", "1 rejects: nothing");
  check_failure("expect violation \"log matching\"", "violation: log matching", "no violation");
  CHECK(failure_summary("crash 2\nexpect log 2: 1") ==
        expected_summary(5, "expect log 2: 1", "replica 2 is running", "it is down"));
  CHECK(failure_summary("client A puts x=1 at 1\nexpect reply A: ok") ==
        expected_summary(5, "expect reply A: ok", "reply to A: ok", "reply to A: none"));
  CHECK(failure_summary("client A puts x=1 at 1\ndeliver all\nexpect replies A: 2") ==
        expected_summary(6, "expect replies A: 2", "2 replies to A", "1 replies to A: ok"));
  CHECK(failure_summary("cut 2 from all\nelect 2") ==
        expected_summary(5, "elect 2", "replica 2 is the leader", "it is pre_candidate in term 1"));
  CHECK(failure_summary("crash 1\nexpect a leader") ==
        expected_summary(5, "expect a leader", "a leader", "no leader"));
  CHECK(failure_summary("remove 2 3 at 1\nexpect rejection 1: none") ==
        expected_summary(5, "expect rejection 1: none", "1 rejects: nothing",
                         "1 rejects: majorities before and after must overlap: change one voter at a time"));
}

TEST_CASE("drill: a failure lists all replicas and in-flight messages") {
  const auto text = failure_report("start 3 replicas\nelect 1\ncrash 3\nexpect commit 1: 1\n");
  CHECK(text == "s.txt:4: expect commit 1: 1\n  expected: commit of 1: 1\n  actual:   commit of 1: 0\n"
                "  1: leader in term 1, vote 1, leader 1, commit 0, log 1\n"
                "  2: follower in term 1, vote 1, leader none, commit 0, log (empty)\n"
                "  3: down\n"
                "  in flight: 1 -> 2 append_request (message 9); 1 -> 3 append_request (message 10)\n");
}

TEST_CASE("drill: an unexpected violation fails the statement that caused it") {
  // Wiping the disk makes replica 2 forget its vote.
  const std::string lost_vote =
      "start 3 replicas\ncampaign 1\ndeliver all from 1 2 to 1 2 except append_request\n"
      "expect leader 1\ncrash 2\nwipe 2\nrestart 2\n"
      "drop all\nelect 3 with 2\n";
  const auto text = failure_report(lost_vote);
  CHECK(text.find("expected: no invariant violation\n") != text.npos);
  CHECK(text.find("s.txt:9: elect 3 with 2\n") == 0);
  CHECK(failure_report(lost_vote + "expect violation \"one vote per term\"\n"
                                   "expect violation \"election safety\"\n") == "");
}

TEST_CASE("drill: time advances only on request") {
  CHECK(failure_report("start 3 replicas\nexpect role all: follower\nwait 1 s\nrun 3 s\nexpect term all: 1\n"
                       "expect no all in flight\nreset counters\nwait 400 ms\nexpect 2 append_request sent\n"
                       "expect 2 append_request in flight\n") == "");
}

TEST_CASE("drill: in-flight messages on a cut link wait until it heals") {
  CHECK(failure_report(
            "start 3 replicas\nelect 1\ncut 1 to 2\ndeliver all\nexpect log 2:\nexpect log 3: 1\nheal\n"
            "deliver append_request\nexpect log 2: 1\n") == "");
}

TEST_CASE("drill: members can be added, promoted and removed") {
  CHECK(failure_report(
            "start 5 replicas\nvoters 1 2\nlearners 3\nelect 1\ndeliver all\nexpect log 3: 1\n"
            "expect log 4 5:\nexpect voters all: 1 2\npromote 3 at 1\nexpect voters 1: 1 2 3\n"
            "add 4 at 1\nexpect rejection 1: \"before the last one is committed\"\nexpect voters 1: 1 2 3\n"
            "deliver all\nadd 4 5 as learners at 1\nexpect rejection 1: none\nwait 400 ms\ndeliver all\n"
            "expect learners all: 4 5\nexpect log all: same as 1\nremove 2 at 1\nwait 400 ms\ndeliver all\n"
            "expect voters 1 3..5: 1 3\nexpect voters 2: 1 2 3\n") == "");
}

TEST_CASE("drill: setup lines define the initial logs, commit indexes, snapshots and requests") {
  const std::string start = "start 3 replicas\nlog 1 2: 1 1 2\nlog 3: 1 1\ncommit 1: 2\nsnapshot 2: 1\n"
                            "entry 1 of term 1: client A puts x=1\nentry 3 of term 2: client B appends x=2\n";
  CHECK(failure_report(start + "expect commit 1: 2\nexpect commit 2: 1\nexpect log 2: [1] 1 2\n"
                               "expect value x at 1 2: 1\nexpect value x at 3: \"\"\nelect 1\ndeliver all\n"
                               "expect reply A: none\nexpect reply B: ok\nexpect value x at 1: 12\n"
                               "client A retries at 1\nexpect reply A: ok\nexpect value x at 1: 12\n") == "");
}

TEST_CASE("drill: delivering in-flight messages leaves their responses queued") {
  CHECK(
      failure_report("start 3 replicas\ncampaign 1\ndeliver all in flight\nexpect role 1: pre_candidate\n"
                     "expect 2 pre_vote_reply in flight\ndeliver pre_vote_reply\n"
                     "deliver vote_request to 2 in flight\nexpect no leader\nexpect 1 vote_reply in flight\n"
                     "expect 1 vote_request to 3 in flight\n") == "");
}

TEST_CASE("drill: slow storage delays acknowledgements, and failed storage stops the replica") {
  CHECK(
      failure_report("start 3 replicas\nelect 1\ndeliver all\nstorage 2 takes 50 ms\npropose at 1\n"
                     "wait 400 ms\ndeliver append_request to 2\nexpect no append_accepted from 2 in flight\n"
                     "wait 50 ms\ndeliver append_accepted from 2\n"
                     "propose at 1\nwait 400 ms\ndeliver append_request to 2\ncrash 2\nrestart 2\n"
                     "expect log 2: 1 1\n") == "");
  CHECK(failure_report(
            "start 3 replicas\nelect 1\ndeliver all\nstorage 1 fails\npropose at 1\nexpect no leader\n"
            "restart 1\nexpect log 1: 1\n") == "");
}

TEST_CASE("drill: the logger receives statements, messages and role changes") {
  std::vector<std::string> lines;
  run_drill(parse("start 3 replicas\nelect 1\nclient A puts x=1 at 1\ndeliver all\n", "s.txt"),
            [&](const std::string& line) { lines.push_back(line); });
  const auto was_logged = [&](const std::string& part) {
    return std::any_of(lines.begin(), lines.end(),
                       [&](const auto& line) { return line.find(part) != line.npos; });
  };
  CHECK(was_logged("2: elect 1"));
  CHECK(was_logged("1 -> 2  vote_request term 1 last_index 0 last_term 0 transfer 0"));
  CHECK(was_logged("2 <- 1  vote_request"));
  CHECK(was_logged("1: term 1: became leader"));
  CHECK(
      was_logged("1: term 0: became pre-candidate: its election timeout has passed, and it knows no leader"));
  CHECK(was_logged("1 becomes the leader of term 1: 2 voters, a majority, have voted for it (section 5.2)."));
  CHECK(was_logged("client -> 1  put M0"));
  CHECK(was_logged("1 -> client  M0 ok"));
}

TEST_CASE("drill: random statement sequences violate no invariant") {
  static const std::vector<std::string> statements{"timeout 1",
                                                   "timeout 2 3",
                                                   "campaign 1",
                                                   "campaign 2",
                                                   "campaign 3",
                                                   "deliver all",
                                                   "deliver all",
                                                   "deliver oldest all",
                                                   "deliver newest all",
                                                   "deliver all backwards",
                                                   "deliver all from 1",
                                                   "deliver all to 2 3",
                                                   "deliver all except append_request",
                                                   "drop all from 2",
                                                   "drop oldest all",
                                                   "duplicate newest all",
                                                   "duplicate all to 1",
                                                   "keep all as old",
                                                   "replay old",
                                                   "client A puts x=1 at 1",
                                                   "client B appends x=2 at 2",
                                                   "client C gets x at 3",
                                                   "client A retries at 2",
                                                   "propose 2 at 1",
                                                   "propose at 2",
                                                   "crash 1",
                                                   "restart 1",
                                                   "crash 3",
                                                   "restart 3",
                                                   "pause 2",
                                                   "resume 2",
                                                   "cut 1 from 2 3",
                                                   "cut 2 to 1",
                                                   "cut 3 from 1",
                                                   "heal",
                                                   "wait 400 ms",
                                                   "wait 2 s",
                                                   "run 100 ms",
                                                   "run 2 s",
                                                   "transfer from 1 to 2",
                                                   "transfer from 3 to 1",
                                                   "remove 1 at 1",
                                                   "remove 3 at 1",
                                                   "remove 2 at 3",
                                                   "demote 2 at 1",
                                                   "add 3 as learner at 2",
                                                   "promote 3 at 1",
                                                   "add 1 at 2",
                                                   "add 2 at 1",
                                                   "storage 1 takes 30 ms",
                                                   "storage 2 takes 1 min",
                                                   "storage 1 2 take 0 s",
                                                   "storage 3 fails",
                                                   "deliver all in flight",
                                                   "advance 2 by 700 ms"};
  check_property("random drill", [] {
    // A statement may fail, for example on a crashed replica. Only invariant violations count.
    std::string text = "start 3 replicas\nset snapshot_after " + std::to_string(*rc::gen::inRange(0, 300)) +
                       "\nkeep all as old\nclient A gets x at 1\nelect 1\ndeliver all\n";
    for (int i = *rc::gen::inRange(1, 60); i > 0; --i)
      text += *rc::gen::elementOf(statements) + "\n";
    const auto failure = run_drill(parse(text, "s.txt"));
    const bool is_safe = !failure || failure->expected.find("no invariant violation") != 0;
    if (!is_safe)
      RC_LOG(text + describe(*failure, "s.txt"));
    RC_ASSERT(is_safe);
  });
}

} // namespace troupe::test::runner_test
