// Tests `troupe-sim diagnose` with the planted bugs and the legal variants of replicas/variant.py.

#include "test/app/sim_support.hpp"
#include "test/support/sanitizers.hpp"

#include <csignal>
#include <doctest/doctest.h>

namespace troupe::test::diagnose_test {

namespace {

using names = std::set<std::string>;

const std::string hard_runs =
    "survey,rival-candidates,late-append,early-read,conflicting-follower,deposed-leader,"
    "late-votes,overtaken-candidate,long-old-log";

sim_result diagnose(const temp_directory& dir, const std::string& replica,
                    std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), {"diagnose", "--replica", replica, "--seed", "1"});
  return simulate(dir, std::move(arguments));
}

names rules_in(const sim_result& result, std::string_view kind) {
  names rules;
  for (const auto& finding : result.report["findings"].GetArray())
    if (finding["kind"].GetString() == kind)
      rules.insert(finding["rule"].GetString());
  return rules;
}

/// The bug must be found with and without telling names, and no other violation.
void check_planted(const std::string& bug, const std::string& run, const std::string& rule) {
  for (const auto& variant : {bug, bug + "+renamed"}) {
    const temp_directory dir;
    const auto result = diagnose(dir, link_replica(dir, "variant.py", variant), {"--only", run});
    CAPTURE(result.out);
    const bool is_advice = rules_in(result, "advice").contains(rule);
    CHECK(rules_in(result, "violation") == (is_advice ? names() : names{rule}));
    CHECK((is_advice || result.status == 1));
  }
}

void check_planted(const std::string& rule, const std::string& run) { check_planted(rule, run, rule); }

sim_result check_innocent(const std::string& variant) {
  const temp_directory dir;
  auto result = diagnose(dir, link_replica(dir, "variant.py", variant), {"--only", hard_runs});
  CHECK_MESSAGE(result.status == 0, result.out);
  return result;
}

} // namespace

TEST_CASE("diagnose finds ack-before-majority") { check_planted("ack-before-majority", "long-old-log"); }
TEST_CASE("diagnose finds leader-without-majority") { check_planted("leader-without-majority", "few-votes"); }
TEST_CASE("diagnose finds double-vote") { check_planted("double-vote", "rival-candidates"); }
TEST_CASE("diagnose finds vote-for-stale-log") { check_planted("vote-for-stale-log", "short-log"); }
TEST_CASE("diagnose finds stale-term-accepted") { check_planted("stale-term-accepted", "late-append"); }
TEST_CASE("diagnose finds unchecked-commit") { check_planted("unchecked-commit", "conflicting-follower"); }
TEST_CASE("diagnose finds read-before-commit") { check_planted("read-before-commit", "early-read"); }
TEST_CASE("diagnose finds read-by-deposed-leader") {
  check_planted("read-by-deposed-leader", "deposed-leader");
}
TEST_CASE("diagnose finds votes-ignored") { check_planted("votes-ignored", "survey"); }
TEST_CASE("diagnose finds fails-while-leaderless") { check_planted("fails-while-leaderless", "partition-4"); }
TEST_CASE("diagnose finds stale-redirects") { check_planted("stale-redirects", "crash-4"); }
TEST_CASE("diagnose finds election-churn") { check_planted("election-churn", "advanced-3"); }
TEST_CASE("diagnose finds slow-repair") { check_planted("slow-repair", "partition-4"); }
TEST_CASE("diagnose finds needless-messages") { check_planted("needless-messages", "crash-4"); }
TEST_CASE("diagnose finds a vote that is forgotten at a heartbeat") {
  check_planted("forgets-vote", "late-rival", "double-vote");
}
TEST_CASE("diagnose finds that votes of an earlier term are counted") {
  check_planted("counts-old-votes", "late-votes", "leader-without-majority");
}
TEST_CASE("diagnose finds that logs are compared by length") {
  check_planted("compares-lengths", "long-old-log", "vote-for-stale-log");
}

TEST_CASE("diagnose does not take refusals for votes, even if most leaders are elected with them") {
  check_planted("counts-refusals", "rival-candidates", "leader-without-majority");
}

TEST_CASE("a run with few elections, of which one is slow, does not take pre-votes for votes") {
  const temp_directory dir;
  for (const auto* seed : {"355", "433"}) {
    const auto result =
        simulator(dir, {"chaos", "--replica", TROUPE_REPLICA, "--seed", seed, "--runs", "1"}).finish();
    CHECK(result.status == 0);
    CHECK_FALSE(contains(result.out, "broken rules"));
  }
}

TEST_CASE("diagnose accepts the corrected example") { check_innocent("correct"); }
TEST_CASE("diagnose accepts pre-votes") { check_innocent("pre-votes+renamed"); }
TEST_CASE("diagnose accepts pre-votes that differ only in a flag") { check_innocent("flagged-pre-votes"); }
TEST_CASE("diagnose accepts pre-votes that differ only in a number") { check_innocent("numbered-phases"); }
TEST_CASE("diagnose accepts refusals that look like consent") {
  check_innocent("names-its-choice+two-flags");
}
TEST_CASE("diagnose accepts late acknowledgements") { check_innocent("late-acks"); }
TEST_CASE("diagnose accepts another index base, and a fixed first leader") {
  check_innocent("zero-based+fixed-first-leader");
}
TEST_CASE("diagnose accepts entries that are only sometimes encoded") { check_innocent("encoded-batches"); }

TEST_CASE("diagnose accepts encoded entries, and says what it cannot check then") {
  CHECK(check_innocent("encoded").report["not_checked"].HasMember("vote-for-stale-log"));
  check_planted("ack-before-majority+encoded", "long-old-log", "ack-before-majority");
}

// A sanitized replica runs on real time, where this would take half an hour.
TEST_CASE("diagnose exercises every rule on troupe-replica, with each transport, and finds no violation" *
          doctest::skip(is_sanitized)) {
  for (const auto* transport : {"datagram", "stream", "seqpacket"}) {
    const temp_directory dir;
    const auto result = diagnose(dir, TROUPE_REPLICA, {"--transport", transport});
    CAPTURE(result.out);
    CHECK(result.status == 0);
    CHECK(result.report["not_checked"].ObjectEmpty());
    CHECK(result.report["not_exercised"].ObjectEmpty());
  }
}

TEST_CASE("a finding shows the faulty line, and has a page and a command that repeats it") {
  const temp_directory dir;
  const auto result =
      diagnose(dir, TROUPE_TEST_DIR "/../docs/examples/flaky/replica.py", {"--only", "long-old-log"});
  CAPTURE(result.out);
  CHECK(contains(result.out, "index = stored[self.majority]"));
  CHECK(contains(result.out, "Not exercised: read-before-commit"));
  const auto& finding = result.report["findings"][0];
  CHECK(file_contents(dir / finding["page"].GetString()).starts_with("<!"));
  CHECK(run_printed(dir, finding["replay"].GetString()).out == result.out);
}

TEST_CASE("a protocol file overrides what is recognized") {
  const temp_directory dir;
  const auto replica = link_replica(dir, "variant.py", "double-vote");
  const auto with = [&](const std::string& file) {
    return diagnose(dir, replica, {"--only", "rival-candidates", "--protocol", file});
  };
  REQUIRE(diagnose(dir, replica, {"--only", "rival-candidates"}).status == 1);
  CHECK(rules_in(with("troupe-failures/protocol.json"), "violation") == names{"double-vote"});
  const auto blind = with(dir.write("blind.json", R"({"vote": []})"));
  CHECK(blind.status == 2);
  CHECK(contains(blind.out, "The protocol was not recognized"));
  CHECK(contains(with(dir.write("bad.json", R"({"vote": [{"typ": "x"}]})")).err, "vote[0].typ"));
}

TEST_CASE("diagnose finds the transport, and checks what it can of a replica that is not Raft") {
  const temp_directory dir;
  const auto node = diagnose(dir, link_replica(dir, "maelstrom_node.py", "node"), {"--only", "survey"});
  CHECK(std::string(node.report["transport"].GetString()) == "maelstrom");
  CHECK(rules_in(node, "violation").empty());
  const auto copier = diagnose(dir, link_replica(dir, "minimal.py", "correct"), {"--only", "survey"});
  CHECK_FALSE(copier.report["recognized"].GetBool());
  CHECK(copier.report["not_checked"].HasMember("double-vote"));
  CHECK(rules_in(copier, "violation") == names{"ack-before-majority"});
}

TEST_CASE("diagnose says why a replica does not start") {
  const temp_directory dir;
  const auto result = diagnose(dir, link_replica(dir, "minimal.py", "throws"), {});
  CHECK(result.status == 1);
  CHECK_MESSAGE(contains(result.out, "Error: no such module"), result.out);
  CHECK(contains(diagnose(dir, "/bin/false", {}).out, "does not start"));
}

TEST_CASE("an interrupted diagnosis prints what it has") {
  const temp_directory dir;
  simulator run(dir, {"diagnose", "--replica", link_replica(dir, "variant.py", "double-vote"), "--seed", "1",
                      "--jobs", "1"});
  REQUIRE(eventually([&] { return contains(run.err(), "1 finding so far"); }));
  run.signal(SIGINT);
  const auto result = run.finish();
  CHECK(result.status == 130);
  CHECK(contains(result.out, "Violation: double-vote"));
  CHECK(contains(result.out, "Interrupted."));
}

TEST_CASE("a run that passes mentions a broken rule, and still passes") {
  const temp_directory dir;
  const auto result = simulate(dir, {"--replica", link_replica(dir, "variant.py", "ack-before-majority"),
                                     "advanced-3", "--seed", "1"});
  CHECK(result.status == 0);
  CHECK_MESSAGE(contains(result.out, "broken rules of Raft: ack-before-majority"), result.out);
}

TEST_CASE("a bad tier and a missed rate get their causes") {
  const temp_directory dir;
  const auto run = [&](const std::string& bug, const std::string& scenario) {
    return simulate(dir, {"--replica", link_replica(dir, "variant.py", bug), scenario, "--seed", "1"});
  };
  const auto failing = run("fails-while-leaderless", "partition-4");
  CHECK(contains(failing.out, "Tier 3 for failures"));
  CHECK(contains(failing.out, "replied `fail` while"));
  const auto leaderless = run("votes-ignored", "simple-1");
  CHECK(contains(leaderless.out, "Too few answers"));
  CHECK(contains(leaderless.out, "The cause is votes-ignored"));
}

TEST_CASE("only the sender of appends is called a leader, whatever the field `leader` says") {
  const temp_directory dir;
  const auto replica = link_replica(dir, "variant.py", "never-commits+names-itself+renamed");
  const auto result = simulate(dir, {"--replica", replica, "simple-1", "--seed", "1"});
  CHECK_MESSAGE(contains(result.out, "  Only 000"), result.out);
}

TEST_CASE("diagnose does not acquit a replica whose failures no rule explains") {
  const temp_directory dir;
  const auto verdict_of = [&](const std::string& bug) {
    const auto result = diagnose(dir, link_replica(dir, "variant.py", bug), {"--only", "survey"});
    REQUIRE_MESSAGE(rules_in(result, "violation").empty(), result.out);
    CHECK_FALSE(contains(result.out, "No violation was found."));
    CHECK(contains(result.out, "--shrink"));
    return result.out;
  };
  CHECK(contains(verdict_of("keeps-first-value"), "still has a bug"));
  CHECK(contains(verdict_of("never-commits"), "still fails"));
}

TEST_CASE("a finding of several runs says that its figures are from one") {
  const temp_directory dir;
  const auto result =
      diagnose(dir, link_replica(dir, "variant.py", "stale-redirects"), {"--only", "crash-4,advanced-2"});
  CHECK_MESSAGE(contains(result.out, "in 2 runs. In advanced-2:"), result.out);
}

} // namespace troupe::test::diagnose_test
