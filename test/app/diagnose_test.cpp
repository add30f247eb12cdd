// Tests `troupe-sim diagnose` with the planted bugs and the legal variants of replicas/variant.py. This is a
// sample: `scripts/bench diagnosis` runs them all. Most tests play a recording of the replicas back, which
// scripts/record-replicas writes. Each transport and each kind of failure also has a test with real
// processes.

#include "test/app/sim_support.hpp"
#include "test/support/sanitizers.hpp"
#include "testkit/course/history_hash.hpp"

#include <algorithm>
#include <csignal>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <sys/stat.h>

namespace troupe::test::diagnose_test {

namespace {

using names = std::set<std::string>;

const std::string hard_runs =
    "survey,calibration,late-append,conflicting-follower,long-tail,hollow-majority,old-heartbeats,shuffle";

sim_result diagnose(const temp_directory& dir, const std::string& replica,
                    std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), {"diagnose", "--replica", replica, "--seed", "1"});
  return simulate(dir, std::move(arguments));
}

constexpr std::string_view advice_to_record = "Run scripts/record-replicas to record the replicas again.";

/// Like `simulate`, with a recording in the place of the replica's processes. The arguments select the
/// recording, so they must not contain the path of `dir`.
sim_result simulate_recorded(const temp_directory& dir, const std::string& replica,
                             std::vector<std::string> arguments) {
  course::history_hash hash;
  for (const auto& argument : arguments)
    hash.add(' ', {}, no_replica, argument);
  const auto recording = fmt::format("{}/app/recordings/{}.{:06x}.zst", TROUPE_TEST_DIR,
                                     std::filesystem::path(replica).filename().string(), hash.value() >> 40U);
  arguments.insert(arguments.begin(), {RECORDED_SIM, recording});
  arguments.insert(arguments.end(),
                   {"--replica", replica, "--seed", "1", "--jobs", "1", "--json", "report.json"});
  sim_result result{run_process(dir, arguments), rapidjson::Document()};
  REQUIRE_MESSAGE(result.status <= 2, result.err, advice_to_record);
  result.report.Parse(file_contents(dir / "report.json"));
  return result;
}

sim_result diagnose_recorded(const temp_directory& dir, const std::string& replica,
                             std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), "diagnose");
  return simulate_recorded(dir, replica, std::move(arguments));
}

names rules_in(const sim_result& result, std::string_view kind) {
  names rules;
  for (const auto& finding : result.report["findings"].GetArray())
    if (finding["kind"].GetString() == kind)
      rules.insert(finding["rule"].GetString());
  return rules;
}

/// The rule must be found, and no other violation, unless that is marked as its effect. The names in the
/// replica's messages mean nothing.
void check_planted(const std::string& bug, const std::string& run, const std::string& rule) {
  const temp_directory dir;
  const auto result =
      diagnose_recorded(dir, link_replica(dir, "variant.py", bug + "+renamed"), {"--only", run});
  CAPTURE(result.out);
  const bool is_advice = rules_in(result, "advice").contains(rule);
  names causes;
  for (const auto& finding : result.report["findings"].GetArray())
    if (finding["kind"] == "violation" && finding["may_follow_from"].Empty())
      causes.insert(finding["rule"].GetString());
  CHECK(causes == (is_advice ? names() : names{rule}));
  CHECK((is_advice || result.status == 1));
}

void check_planted(const std::string& rule, const std::string& run) { check_planted(rule, run, rule); }

/// The output as one line.
std::string words_of(const sim_result& result) {
  std::string text;
  std::istringstream words(result.out);
  for (std::string word; words >> word;)
    text += word + ' ';
  return text;
}

/// The findings that a variant's failure in this scenario is blamed on. A likely one ends with `?`.
names causes_of(const std::string& variant, const std::string& scenario,
                const std::string& program = "variant.py") {
  const temp_directory dir;
  const auto result = diagnose_recorded(dir, link_replica(dir, program, variant), {"--only", scenario});
  names causes;
  for (const auto& finding : result.report["findings"].GetArray())
    if (!finding["fails"].Empty()) {
      const bool is_likely = !finding["likely_fails"].Empty();
      causes.insert(finding["rule"].GetString() + std::string(is_likely ? "?" : ""));
      CHECK(contains(words_of(result), "likely fails") == is_likely);
    }
  return causes;
}

sim_result check_innocent(const std::string& variant) {
  const temp_directory dir;
  auto result = diagnose_recorded(dir, link_replica(dir, "variant.py", variant), {"--only", hard_runs});
  CHECK_MESSAGE(result.status == 0, result.out);
  CHECK_MESSAGE(!rules_in(result, "advice").contains("no-campaign"), result.out);
  return result;
}

} // namespace

TEST_CASE("the recordings are of the present replicas") {
  const auto check = process({"/usr/bin/env", "sha256sum", "--check", "test/app/recordings/replicas.sha256"},
                             TROUPE_TEST_DIR "/..")
                         .finish();
  CHECK_MESSAGE(check.status == 0, check.out, check.err, advice_to_record);
}

TEST_CASE("a recording repeats its run, and is refused if it is missing or of another run") {
  const temp_directory dir;
  const auto replica = link_replica(dir, "variant.py", "correct");
  const auto run = [&](const std::string& mode, const std::string& scenario) {
    return run_process(dir, {"/usr/bin/env", mode, RECORDED_SIM, "recording", scenario, "--replica", replica,
                             "--seed", "1", "--jobs", "1", "--json", "-"});
  };
  const auto hash_of = [](const process_result& result) {
    rapidjson::Document report;
    REQUIRE_MESSAGE(report.Parse(result.out).IsObject(), result.err);
    return std::string(report["runs"][0]["hash"].GetString());
  };
  const std::string playback = "--unset=TROUPE_RECORD";
  CHECK(run(playback, "simple-1").status == 3);
  const auto live = run("TROUPE_RECORD=1", "simple-1");
  CHECK(hash_of(run(playback, "simple-1")) == hash_of(live));
  CHECK(run(playback, "simple-2").status == 3);
}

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
TEST_CASE("diagnose finds needless-messages") {
  check_planted("many-heartbeats", "crash-4", "needless-messages");
}
TEST_CASE("diagnose finds accepted-mismatch") {
  check_planted("ignores-prev-term", "mismatched-append,mismatched-append-2", "accepted-mismatch");
}
TEST_CASE("diagnose finds kept-conflict") { check_planted("keeps-tail", "long-tail", "kept-conflict"); }
TEST_CASE("diagnose finds dropped-entry") {
  check_planted("always-cuts", "overtaken-append", "dropped-entry");
}
TEST_CASE("diagnose finds ack-beyond-append") {
  check_planted("acks-own-length", "hollow-majority,hollow-majority-2", "ack-beyond-append");
}
TEST_CASE("diagnose finds old-term-commit") {
  check_planted("commits-old-terms", "inherited-entry", "old-term-commit");
}
TEST_CASE("diagnose finds no-campaign") {
  check_planted("old-heartbeat-resets", "old-heartbeats", "no-campaign");
}

TEST_CASE("diagnose finds both stale reads in a replica that blocks in recvfrom") {
  const temp_directory dir;
  const auto result = diagnose_recorded(dir, link_replica(dir, "variant.py", "local-reads+blocking"),
                                        {"--only", "early-read,sudden-successor,sudden-successor-2"});
  CHECK(rules_in(result, "violation") == names{"read-before-commit", "read-by-deposed-leader"});
}

TEST_CASE("a leader that answers each put only when the next one commits is provoked too") {
  const temp_directory dir;
  const auto result = diagnose_recorded(dir, link_replica(dir, "variant.py", "double-vote+applies-one-late"),
                                        {"--only", "rival-candidates"});
  CHECK_MESSAGE(rules_in(result, "violation").contains("double-vote"), result.out);
}

TEST_CASE("a script that does not reach its situation is reported, and proves nothing") {
  const temp_directory dir;
  const auto result =
      diagnose_recorded(dir, link_replica(dir, "variant.py", "never-commits"), {"--only", "early-read"});
  CHECK(result.status != 0);
  CHECK(result.report["not_reached"].HasMember("early-read"));
  CHECK(result.report["not_exercised"].HasMember("read-before-commit"));
}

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
TEST_CASE("diagnose accepts one type of reply for votes and appends") {
  check_innocent("one-reply-type+snapshots");
}
TEST_CASE("one type of reply is also recognized if a leader campaigns just after its own appends") {
  const auto result = check_innocent("one-reply-type+blocking");
  CHECK_MESSAGE(result.report["recognized"].GetBool(), result.out);
}
TEST_CASE("a vote that carries the length of a log is recognized") {
  const auto result = check_innocent("votes-with-length");
  CHECK_MESSAGE(result.report["recognized"].GetBool(), result.out);
}
TEST_CASE("a storm of messages is reported, and cut short") {
  const temp_directory dir;
  const auto result =
      diagnose_recorded(dir, link_replica(dir, "variant.py", "answers-each-reply"), {"--only", "survey"});
  CHECK_MESSAGE((result.out + result.err).find("the replicas flood each other") != std::string::npos,
                result.out, result.err);
}
TEST_CASE("diagnose accepts messages that have every field") { check_innocent("all-fields+cuts-on-refusal"); }
TEST_CASE("a snapshot that looks like an append also brings the values that were overwritten") {
  const temp_directory dir;
  const auto result =
      diagnose_recorded(dir, link_replica(dir, "variant.py", "snapshots"), {"--only", "survey"});
  CHECK_MESSAGE(result.report["findings"].Empty(), result.out);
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
    // It sends a no-op with the entries that it has inherited, and forwards no put.
    for (const auto& rule : result.report["not_exercised"].GetObject())
      CHECK(names{"old-term-commit", "applied-twice"}.contains(rule.name.GetString()));
  }
}

TEST_CASE("a finding shows the faulty line, and has a page and a command that repeats it") {
  const temp_directory dir;
  const auto result =
      diagnose(dir, TROUPE_TEST_DIR "/../docs/examples/flaky/replica.py", {"--only", "long-old-log"});
  CAPTURE(result.out);
  CHECK(contains(result.out, "index = stored[self.majority]"));
  CHECK(result.report["not_exercised"].HasMember("read-before-commit"));
  const auto& finding = result.report["findings"][0];
  CHECK(file_contents(dir / finding["page"].GetString()).starts_with("<!"));
  CHECK(run_printed(dir, finding["replay"].GetString()).out == result.out);
}

TEST_CASE("a protocol file overrides what is recognized") {
  const temp_directory dir;
  const auto replica = link_replica(dir, "variant.py", "double-vote");
  const auto with = [&](const std::string& file) {
    return diagnose_recorded(dir, replica, {"--only", "rival-candidates", "--protocol", file});
  };
  REQUIRE(diagnose_recorded(dir, replica, {"--only", "rival-candidates"}).status == 1);
  CHECK(rules_in(with("troupe-failures/protocol.json"), "violation") == names{"double-vote"});
  dir.write("blind.json", R"({"vote": []})");
  const auto blind = with("blind.json");
  CHECK(blind.status == 2);
  CHECK(contains(blind.out, "The protocol was not recognized"));
  const auto bad = dir.write("bad.json", R"({"vote": [{"typ": "x"}]})");
  CHECK(
      contains(diagnose(dir, replica, {"--only", "rival-candidates", "--protocol", bad}).err, "vote[0].typ"));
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
  // This is computation, which takes as long as the machine needs, like that of `finish`.
  while (!eventually([&] { return contains(run.err(), "found double-vote"); }))
    REQUIRE_FALSE(run.has_exited());
  run.signal(SIGINT);
  const auto result = run.finish();
  CHECK(result.status == 130);
  CHECK(contains(result.out, ". double-vote"));
  CHECK(contains(file_contents(dir / "troupe-failures/index.html"), "double-vote"));
  CHECK(std::distance(std::filesystem::directory_iterator(dir / "troupe-failures"), {}) == 2); // no timeline
  CHECK(contains(result.out, "Interrupted."));
}

TEST_CASE("a run that breaks a rule keeps its grade, but exits with 1") {
  const temp_directory dir;
  const auto result = simulate(dir, {"--replica", link_replica(dir, "variant.py", "ack-before-majority"),
                                     "advanced-3", "--seed", "1"});
  CHECK(result.status == 1);
  CHECK(result.run()["passed"].GetBool());
  CHECK_MESSAGE(contains(result.out, "broken rules of Raft: ack-before-majority"), result.out);
}

TEST_CASE("a bad tier and a missed rate get their causes") {
  const temp_directory dir;
  const auto run = [&](const std::string& bug, const std::string& scenario) {
    return simulate_recorded(dir, link_replica(dir, "variant.py", bug), {scenario});
  };
  const auto failing = run("fails-while-leaderless", "partition-4");
  CHECK(contains(failing.out, "Tier 3 for failures"));
  CHECK(contains(words_of(failing), "replied `fail` while"));
  const auto leaderless = run("votes-ignored", "simple-1");
  CHECK(contains(leaderless.out, "Too few answers"));
  CHECK(contains(leaderless.out, "The cause is votes-ignored"));
}

TEST_CASE("only the sender of appends is called a leader, whatever the field `leader` says") {
  const temp_directory dir;
  // One run does not show which of the renamed messages are appends.
  for (const auto& [variant, words] :
       {std::pair{"never-commits+names-itself", "  Only 000"},
        {"never-commits+names-itself+renamed", "Replicas named themselves leader"}}) {
    const auto result = simulate_recorded(dir, link_replica(dir, "variant.py", variant), {"simple-1"});
    CHECK_MESSAGE(contains(result.out, words), result.out);
  }
}

TEST_CASE("diagnose does not acquit a replica whose failures no rule explains") {
  const temp_directory dir;
  const auto result = diagnose_recorded(dir, link_replica(dir, "variant.py", "garbles-values"),
                                        {"--only", "overtaken-append"});
  CAPTURE(result.out);
  CHECK(rules_in(result, "violation").empty());
  CHECK(result.status == 1);
  CHECK_FALSE(contains(words_of(result), "No violation was found."));
  for (const auto* part : {"Failures that no rule explains", "--shrink", "later appends overtake them"})
    CHECK(contains(result.out, part));
}

TEST_CASE("a violation does not hide a failure that it does not explain") {
  const temp_directory dir;
  const auto result = diagnose_recorded(dir, link_replica(dir, "variant.py", "garbles-values+double-vote"),
                                        {"--only", "overtaken-append,rival-candidates"});
  CAPTURE(result.out);
  CHECK_FALSE(rules_in(result, "violation").empty());
  CHECK(contains(result.out, "Failures that no rule explains"));
}

TEST_CASE("each distinct crash is a finding, and they come first") {
  const temp_directory dir;
  const auto result = diagnose(dir, link_replica(dir, "variant.py", "two-crashes+double-vote"),
                               {"--only", "calibration,simple-1,rival-candidates"});
  CAPTURE(result.out);
  const auto& findings = result.report["findings"];
  REQUIRE(findings.Size() >= 3);
  CHECK(contains(findings[0]["summary"].GetString(), "ZeroDivisionError"));
  CHECK(findings[0]["fails"].Size() == 1);
  CHECK(contains(findings[1]["summary"].GetString(), "KeyError"));
}

TEST_CASE("an exception that ends only a thread is a crash too") {
  const temp_directory dir;
  const auto result = diagnose(dir, link_replica(dir, "variant.py", "thread-crash"), {"--only", "survey"});
  CHECK(result.status == 1);
  CHECK_MESSAGE(contains(words_of(result), "ended with IndexError"), result.out);
}

TEST_CASE("the summary is short, and names the line that clears a winner's vote") {
  const temp_directory dir;
  const auto source = run_process(dir, {TROUPE_TEST_DIR "/app/replicas/variant.py",
                                        "winner-clears-vote+keeps-tail+local-reads+old-heartbeat-resets"})
                          .out;
  std::filesystem::permissions(dir.write("mine", "#!/usr/bin/python3" + source.substr(source.find('\n'))),
                               std::filesystem::perms::owner_all);
  const auto result = diagnose_recorded(dir, "./mine", {});
  CAPTURE(result.out);
  CHECK(
      contains(result.out,
               "double-vote at mine:" +
                   std::to_string(1 + std::ranges::count(
                                          source.substr(0, source.find("; self.voted_for = None")), '\n'))));
  CHECK(std::ranges::count(result.out, '\n') <= 70);
  std::istringstream lines(result.out);
  for (std::string line; std::getline(lines, line);)
    CHECK(line.size() <= 100);
  CHECK(contains(result.out, "Send those at once"));
  CHECK(contains(result.out, "Not exercised"));
}

TEST_CASE("the replay of a run says only with --verbose why each other rule was not exercised") {
  const temp_directory dir;
  const auto replica = link_replica(dir, "variant.py", "double-vote");
  const auto replay = diagnose_recorded(dir, replica, {"--only", "rival-candidates"});
  CHECK(contains(replay.out, "1. Violation: double-vote"));
  CHECK(contains(replay.out, "Not exercised: "));
  CHECK_FALSE(contains(replay.out, "Not exercised, because"));
  CHECK(contains(diagnose_recorded(dir, replica, {"--only", "rival-candidates", "--verbose"}).out,
                 "Not exercised, because"));
}

TEST_CASE("a run has one page, and the next diagnosis removes only that") {
  const temp_directory dir;
  const auto first =
      diagnose_recorded(dir, link_replica(dir, "variant.py", "stale-redirects"), {"--only", "crash-4"});
  REQUIRE(first.report["findings"].Size() == 2);
  const std::string page = first.report["findings"][0]["page"].GetString();
  CHECK(page == first.report["findings"][1]["page"].GetString());
  const auto other = dir.write("troupe-failures/crash-4-1.html", "of an ordinary run");
  diagnose(dir, "/bin/false", {});
  CHECK_FALSE(contains(file_contents(dir / "troupe-failures/index.html"), "stale-redirects"));
  CHECK_FALSE(std::filesystem::exists(dir / page));
  CHECK(std::filesystem::exists(other));
}

TEST_CASE("an unfinished replica is told what works, and what comes next") {
  const temp_directory dir;
  const auto starter = diagnose_recorded(dir, link_replica(dir, "variant.py", "starter-code"), {});
  CHECK(starter.status == 1);
  CHECK_MESSAGE(contains(starter.out, "What works: starting.\n"), starter.out);
  CHECK(contains(starter.out, "Next: After a random timeout"));
  const auto elections = diagnose_recorded(dir, link_replica(dir, "variant.py", "only-elections"), {});
  CHECK_MESSAGE(contains(elections.out, "requests for votes, votes, a leader's heartbeats.\n"),
                elections.out);
}

TEST_CASE("a diagnosis that reaches its time limit has a report, and does not pass") {
  const temp_directory dir;
  const auto result =
      diagnose(dir, link_replica(dir, "variant.py", "correct"), {"--time-limit", "0.5", "--jobs", "1"});
  CHECK(result.status == 2);
  CHECK_FALSE(result.report["complete"].GetBool());
  CHECK(contains(file_contents(dir / "troupe-failures/index.html"), "time limit"));
}

TEST_CASE("the trace has the terms that the rules have read") {
  const temp_directory dir;
  simulate(dir,
           {"--replica", link_replica(dir, "variant.py", "renamed"), "crash-4", "--seed", "1", "--trace",
            "t.jsonl", "--protocol", dir.write("p.json", R"({"append": [{"type": "z", "term": "j"}]})")});
  const auto trace = file_contents(dir / "t.jsonl");
  CHECK(contains(trace, R"("term":1,"role":"append")"));
  CHECK_FALSE(contains(trace, R"(","role":"append")"));
}

TEST_CASE("a message that the transport has cut, or that never left a buffer, is explained") {
  const temp_directory dir;
  const auto run = [&](const std::string& transport, const std::string& code) {
    std::filesystem::permissions(dir.write(transport, "#!/usr/bin/python3\nimport json, socket, sys, time\n" +
                                                          code + "\ntime.sleep(99)\n"),
                                 std::filesystem::perms::owner_all);
    return diagnose(dir, "./" + transport, {"--transport", transport}).out;
  };
  CHECK(contains(run("seqpacket",
                     "s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET); s.connect(sys.argv[1])\n"
                     "s.send(json.dumps({'log': 'x' * 20000}).encode())"),
                 "cuts a message at 16,384 bytes"));
  CHECK(contains(run("maelstrom", "print(input(), end='', flush=True)"),
                 "must end with a newline, and be flushed"));
}

TEST_CASE("the help has an example, plain placeholders, and only this program's faults") {
  const temp_directory dir;
  for (const auto* command : {"chaos", "diagnose", "drill"}) {
    const auto help = simulator(dir, {command, "--help"}).finish().out;
    CHECK(contains(help, std::string("Example: troupe-sim ") + command));
    CHECK_FALSE(contains(help, "UINT"));
    CHECK_FALSE(contains(help, "slow-fsync")); // only the server has it
  }
}

TEST_CASE("the example for Gradescope turns a diagnosis into feedback, without scores") {
  const temp_directory dir;
  const auto grade = [&] {
    run_printed(dir, "AUTOGRADER=$PWD '" TROUPE_TEST_DIR
                     "/../docs/examples/gradescope/run_autograder' --seed 1 --only long-old-log");
    return file_contents(dir / "results/results.json");
  };
  std::filesystem::create_directory(dir / "submission");
  CHECK(contains(grade(), "no program"));
  if (contains(run_printed(dir, "command -v make").out, "make")) {
    for (const std::string name : {"Makefile", "makefile", "GNUmakefile"}) {
      dir.write("submission/" + name, "all:\n\t@echo built by " + name + " >&2\n");
      CHECK(contains(grade(), "built by " + name));
      std::filesystem::remove(dir / ("submission/" + name));
    }
  }
  dir.write("submission/3700kvstore", file_contents(TROUPE_TEST_DIR "/../docs/examples/flaky/replica.py"));
  const auto results = grade();
  CHECK_MESSAGE(contains(results, "ack-before-majority at 3700kvstore:"), results);
  CHECK_FALSE(contains(results, "max_score"));
}

TEST_CASE("a finding of several runs says that its figures are from one") {
  const temp_directory dir;
  const auto result = diagnose_recorded(dir, link_replica(dir, "variant.py", "stale-redirects"),
                                        {"--only", "crash-4,advanced-2"});
  CHECK_MESSAGE(contains(words_of(result), "in 2 runs. This case and its figures are from crash-4."),
                result.out);
}

TEST_CASE("a failed scenario without a proven cause gets a likely one") {
  CHECK(causes_of("waits-for-newline", "simple-1") == names{"answers-nothing?"});
  CHECK(causes_of("drops-requests", "crash-4") == names{"dropped-requests?"});
  CHECK(causes_of("keeps-vote+no-log-in-requests", "crash-4") == names{"elections-without-votes?"});
  CHECK(causes_of("waits-for-heartbeat+election-churn+answers-own-only",
                  "advanced-1,advanced-2,advanced-3,advanced-4") == names{"unanswered-put?"});
  CHECK(causes_of("waits-for-heartbeat+hasty-elections+goes-back-by-one", "advanced-3") ==
        names{"election-churn?", "slow-repair?"});
}

TEST_CASE("a crash is the cause only if it is the first failure") {
  CHECK(causes_of("crashes-late", "simple-1") == names{"crash"});
  CHECK(causes_of("crashes-late+garbles-values", "simple-1") == names{"unwritten-value?"});
}

TEST_CASE("misplaced entries are named as what keeps the logs from being checked") {
  const temp_directory dir;
  const auto result = diagnose_recorded(dir, link_replica(dir, "variant.py", "sends-newest-only"),
                                        {"--only", "survey,advanced-1"});
  CHECK(rules_in(result, "violation").contains("misplaced-entry"));
  CHECK_FALSE(rules_in(result, "violation").contains("vote-for-stale-log"));
  CHECK_FALSE(contains(words_of(result), "(see --protocol)"));
}

TEST_CASE("the summary gives each lost tier a reason and a remedy") {
  const temp_directory dir;
  const auto words = words_of(diagnose_recorded(
      dir,
      link_replica(dir, "variant.py",
                   "waits-for-heartbeat+many-heartbeats+followers-answer+fails-while-leaderless"),
      {"--only", "simple-2,partition-4"}));
  const auto summary = words.substr(words.find("Tiers for messages"));
  for (const auto* part : {"for its first append. Send a put's appends at once",
                           "can cost a tier for messages", "Send heartbeats less often",
                           "another replica. Answer the entries", "The retries of", "Queue requests"})
    CHECK_MESSAGE(contains(summary, part), part, " in ", summary);
}

TEST_CASE("only a diagnosis cuts a retry loop short, and only once the run has failed") {
  const temp_directory dir;
  const auto is_partial = [](const sim_result& result) {
    return result.report["runs"][0]["partial"].GetBool();
  };
  const auto failing = link_replica(dir, "variant.py", "stale-redirects+garbles-values");
  const auto cut = diagnose_recorded(dir, failing, {"--only", "crash-4"});
  CHECK(is_partial(cut));
  CHECK(contains(cut.out, "counts are partial: crash-4"));
  CHECK_FALSE(is_partial(simulate_recorded(dir, failing, {"crash-4"})));
  CHECK_FALSE(is_partial(
      diagnose_recorded(dir, link_replica(dir, "variant.py", "stale-redirects"), {"--only", "crash-4"})));
}

TEST_CASE("a run that the time limit ends reports what it has shown") {
  const temp_directory dir;
  const auto replica = link_replica(dir, "variant.py", "crashes-and-crawls");
  REQUIRE(::mkfifo((dir / "crawls").c_str(), 0600) == 0);             // a replica's writes go to an overlay
  std::filesystem::create_symlink(HELD_CLOCK, dir / "held_clock.so"); // its own path may have a space
  sim_result result{
      run_process(dir, {"/usr/bin/env", "ASAN_OPTIONS=verify_asan_link_order=0", "LD_PRELOAD=./held_clock.so",
                        "RELEASES_CLOCK=" + dir / "crawls", TROUPE_SIM, "diagnose", "--replica", replica,
                        "--seed", "1", "--time-limit", "2", "--jobs", "1", "--json", "report"}),
      rapidjson::Document()};
  REQUIRE_MESSAGE(result.report.Parse(file_contents(dir / "report")).IsObject(), result.err);
  REQUIRE_MESSAGE(result.report["runs"].Size() == 1, result.out);
  CHECK(result.report["runs"][0]["partial"].GetBool());
  REQUIRE_FALSE(result.report["findings"].Empty());
  CHECK(result.report["findings"][0]["rule"] == "crash");
}

TEST_CASE("a follower whose replies look like appends is not said to lead") {
  const temp_directory dir;
  dir.write("p.json", R"({"vote": [], "append": [{"type": "append"}, {"type": "append_reply"}]})");
  const auto result = simulate_recorded(dir, link_replica(dir, "variant.py", "never-commits"),
                                        {"simple-1", "--protocol", "p.json"});
  CHECK_MESSAGE(contains(result.out, "  Only 000"), result.out);
}

TEST_CASE("heartbeats are the remedy for messages if fewer would earn the tier, although puts send more") {
  const auto advice_for = [](const std::string& variant) {
    const temp_directory dir;
    return words_of(diagnose_recorded(dir, link_replica(dir, "variant.py", variant), {"--only", "simple-2"}));
  };
  CHECK(contains(advice_for("local-reads+fixed-heartbeats"), "Send heartbeats less often"));
  CHECK(contains(advice_for("correct"), "only to as many followers"));
}

TEST_CASE("of two bugs that each explain a failure, neither is its proven cause") {
  CHECK(causes_of("answers-at-once+leader-without-majority", "partition-4") ==
        names{"ack-before-majority?", "leader-without-majority?"});
}

TEST_CASE("an invalid message is the cause of the failure that it is") {
  const temp_directory dir;
  const auto result =
      diagnose(dir, link_replica(dir, "variant.py", "redirects-to-nobody"), {"--only", "simple-1"});
  for (const auto& text : {result.out, file_contents(dir / "troupe-failures/index.html")}) {
    CHECK(contains(text, "caused by an invalid message"));
    CHECK_FALSE(contains(text, "no rule explains"));
  }
  CHECK(result.report["runs"][0]["cause"] == "invalid-message");
}

TEST_CASE("diagnose accepts followers that relay requests and answers") { check_innocent("relays"); }

TEST_CASE("a relayed request is no reply to an append, and a relayed answer is no append") {
  const temp_directory dir;
  diagnose_recorded(dir, link_replica(dir, "maelstrom_node.py", "node+relays+answers-at-once"),
                    {"--only", "survey"});
  const auto protocol = file_contents(dir / "troupe-failures/protocol.json");
  CAPTURE(protocol);
  CHECK(contains(protocol, "append_reply"));
  CHECK_FALSE(contains(protocol, "relay"));
  CHECK_FALSE(contains(protocol, "result"));
}

TEST_CASE("a reply that takes puts along is still an acknowledgement") {
  const auto result = check_innocent("piggybacks");
  CHECK_MESSAGE(!contains(words_of(result), "--protocol)"), result.out);
  CHECK_FALSE(result.report["not_checked"].HasMember("ack-beyond-append"));
  check_planted("ignores-prev-term+piggybacks", "mismatched-append,mismatched-append-2", "accepted-mismatch");
}

TEST_CASE("if requests and replies share a type, the report asks for a protocol file, and that helps") {
  const std::string appends = R"json(
    "append": [{"type": "append", "where": {"entries": "(present)"}, "term": "term", "entries": "entries"}],
    "append_ack": [{"type": "append", "where": {"success": true}, "term": "term"}],
    "append_refusal": [{"type": "append", "where": {"success": false}, "term": "term"}])json";
  const std::string votes = R"json(
    "vote_request": [{"type": "vote", "where": {"last_entry.0": "(present)"}, "term": "term"}],
    "vote": [{"type": "vote", "term": "term"}])json";
  for (const auto& [variant, roles, unknown] :
       {std::tuple{"one-append-type", appends, "appends"}, {"one-vote-type", votes, "requests for votes"}}) {
    const temp_directory dir;
    const auto replica = link_replica(dir, "variant.py", variant);
    const auto alone = diagnose_recorded(dir, replica, {"--only", "survey"});
    CAPTURE(alone.out);
    CHECK(alone.status == 2);
    CHECK(alone.report["findings"].Empty());
    CHECK(alone.report["not_checked"].HasMember("double-vote") == (roles == votes));
    CHECK(contains(words_of(alone), std::string("the ") + unknown + " could not be told from their replies"));
    CHECK(
        contains(words_of(alone), "a copy of troupe-failures/protocol.json, and pass that with --protocol"));
    dir.write("p.json", '{' + roles + '}');
    const auto helped = diagnose_recorded(dir, replica, {"--only", "survey", "--protocol", "p.json"});
    CHECK_MESSAGE(helped.status == 0, helped.out);
    CHECK_FALSE(helped.report["not_checked"].HasMember("ack-beyond-append")); // it needs every role
  }
}

TEST_CASE("a replica is not told to build what was only not recognized") {
  for (const std::string design : {"one-append-type", "one-vote-type"}) {
    const temp_directory dir;
    const auto words =
        words_of(diagnose_recorded(dir, link_replica(dir, "variant.py", "never-commits+" + design), {}));
    CAPTURE(words);
    CHECK(contains(words, "Next: Let followers acknowledge appends."));
    CHECK(contains(words, "could not be told from their replies"));
    CHECK_FALSE(contains(words, "no-leader"));
  }
}

TEST_CASE("a wrong answer that a follower has relayed is the leader's fault") {
  CHECK(causes_of("node+relays+keeps-first-value", "crash-4", "maelstrom_node.py") == names{"skipped-entry"});
}

TEST_CASE("only a replica that polls is told to wait, and the page shows code without backticks") {
  for (const std::string variant : {"polls", "correct"}) {
    const temp_directory dir;
    const auto result =
        diagnose_recorded(dir, link_replica(dir, "variant.py", variant), {"--only", "survey"});
    CHECK(contains(words_of(result), "Instead of polling") == (variant == "polls"));
    CHECK_FALSE(contains(file_contents(dir / "troupe-failures/index.html"), "`"));
  }
}

TEST_CASE("a replica keeps the libraries that its user preloads") {
  const temp_directory dir;
  const auto replica = dir.write("replica", "#!/bin/sh\ngrep -o -m 1 libresolv /proc/self/maps >&2\n");
  std::filesystem::permissions(replica, std::filesystem::perms::owner_all);
  const auto result =
      run_process(dir, {"/usr/bin/env", "ASAN_OPTIONS=verify_asan_link_order=0", "LD_PRELOAD=libresolv.so.2",
                        TROUPE_SIM, "--replica", replica, "simple-1"});
  CHECK_MESSAGE(contains(result.out, "libresolv"), result.out);
  CHECK_FALSE(contains(result.err, "real time"));
}

} // namespace troupe::test::diagnose_test
