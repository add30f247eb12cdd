#include "test/app/sim_support.hpp"
#include "test/support/sanitizers.hpp"

#include <algorithm>
#include <csignal>
#include <doctest/doctest.h>
#include <sys/prctl.h>
#include <sys/wait.h>

namespace troupe::test::sim_test {

namespace {

// start_wait allows for 15 processes starting on a busy machine. A replica that has not sent its hello by
// then counts as dead.
const std::string scenario_prefix = R"({"start_wait": 1.5, "end_wait": 0.5, "replicas": 5, "mix": 0.3, )";
const std::string lenient_thresholds = R"("tests": {"maximum_get_generation_fail_fraction": 1,
  "benchmarks": {"total_msgs": [10, 20, 100000], "failures": [1, 2, 3], "duplicates": [1, 2, 3],
                 "median_latency": [100, 200, 300]}}})";
const std::string short_run = scenario_prefix + R"("lifetime": 0.5, "requests": 60, )" + lenient_thresholds;

/// Runs a short scenario against replicas with the given fault.
/// @param clock  --virtual if requests must be answered before an event. On real time, a busy
///               machine can make them all due at once
sim_result run_short_scenario(const std::string& fault, const std::string& scenario = short_run,
                              const std::string& clock = "--real") {
  const temp_directory dir;
  return simulate(dir, {clock, "--seed", "1", "--replica", faulty_replica(dir, fault),
                        dir.write("short.json", scenario)});
}

/// Runs the simulator under a rising limit of its address space, until it no longer reports a shortage.
/// Expects that run to end with `final_status`, and returns its standard error.
std::string run_with_more_and_more_memory(const temp_directory& dir, const std::string& arguments,
                                          int final_status) {
  bool has_started = false;
  bool was_out_of_memory = false;
  for (int kilobytes = 11'000;; kilobytes += 1'000) {
    CAPTURE(kilobytes);
    REQUIRE(kilobytes < 1'000'000);
    const auto command = "ulimit -v " + std::to_string(kilobytes) + "; exec '" TROUPE_SIM "' " + arguments;
    const auto run = run_process(dir, {"/bin/sh", "-c", command});
    CAPTURE(run.err);
    if (run.status == 127) // the dynamic loader failed
      continue;
    constexpr int stack_allocation_failed = 1'000 + SIGSEGV; // the program cannot handle this
    const bool cannot_throw = run.err == "terminate called without an active exception\n"; // nor this
    if (!has_started && (run.status == stack_allocation_failed || cannot_throw))
      continue;
    has_started = true;
    const bool is_out_of_memory = run.err == "troupe-sim: out of memory\n";
    if (!is_out_of_memory && !run.err.starts_with("troupe-sim: cannot start a thread: ")) {
      CHECK(run.status == final_status);
      CHECK(was_out_of_memory);
      return run.err;
    }
    CHECK(run.status == 2);
    was_out_of_memory |= is_out_of_memory;
  }
}

/// Expects exit status 2 and a one-line error.
void expect_rejected(const temp_directory& dir, const std::vector<std::string>& arguments,
                     const std::string& expected_error) {
  CAPTURE(expected_error);
  simulator sim(dir, arguments);
  CHECK(sim.wait() == 2);
  const auto err = sim.err();
  CHECK(contains(err, expected_error));
  CHECK(std::count(err.begin(), err.end(), '\n') == 1);
  CHECK(sim.out().empty());
}

/// Lets `wait_for_groups` reap the orphans of a simulator, even in a container without an init process.
void adopt_orphans() { ::prctl(PR_SET_CHILD_SUBREAPER, 1); }

/// Waits until all processes in these groups have exited. Returns false on timeout.
bool wait_for_groups(const std::set<pid_t>& groups) {
  return eventually([&] {
    return std::ranges::all_of(groups, [](pid_t group) {
      while (::waitpid(-group, nullptr, WNOHANG) > 0) {
      }
      return ::kill(-group, 0) != 0 && errno == ESRCH;
    });
  });
}

} // namespace

TEST_CASE("correct replicas pass and all statistics are reported") {
  const auto result = run_short_scenario("none");
  CHECK(result.status == 0);
  CHECK(contains(result.out, "short         1/1"));
  CHECK(contains(result.err, "0003: started as "));
  CHECK_FALSE(contains(result.err, "\r"));
  CHECK_FALSE(contains(result.out, "\033"));
  REQUIRE(result.report.IsObject());
  const auto& run = result.run();
  CHECK(std::string(run["scenario"].GetString()) == "short");
  CHECK(std::string(run["mode"].GetString()) == "real");
  CHECK(run["seed"].GetInt() == 1);
  CHECK(run["passed"].GetBool() == true);
  CHECK(run["puts"].GetInt() > 0);
  CHECK(run["total_msgs"].GetInt() == run["puts"].GetInt() * 8);
  CHECK(run["msgs_by_type"]["copy"].GetInt() == run["puts"].GetInt() * 4);
  CHECK(run["redirects"].GetInt() > 0);
  CHECK(run["median_latency"].GetDouble() > 0);
  CHECK(run["p99_latency"].GetDouble() >= run["median_latency"].GetDouble());
  CHECK(run["duplicates"].GetInt() == 0);
  CHECK(run["incorrect"].GetInt() == 0);
  CHECK(run["tiers"][0].GetInt() == 2);
  CHECK(run["tiers"][2].GetInt() == 0);
  CHECK(run["tiers"][3].GetInt() == 0);
  CHECK(run["errors"].Empty());
  CHECK(result.report["tier_sum"].GetInt() == 2 + run["tiers"][1].GetInt());
}

TEST_CASE("scheduled kills do not count as deaths, and partitions drop messages") {
  const auto result =
      run_short_scenario("none", scenario_prefix + R"("lifetime": 1, "requests": 60, "events": [
    {"type": "kill_non_leader", "time": 0.3}, {"type": "part_easy", "time": 0.5}, {"type": "part_end", "time": 0.9}], )" +
                                     lenient_thresholds);
  CHECK(result.run()["deaths"].Empty());
  CHECK(result.run()["errors"].Empty());
  CHECK(result.run()["lost_by_partition"].GetInt() > 0);
  CHECK(result.run()["undeliverable"].GetInt() > 0);
  REQUIRE(result.run()["events"].Size() == 3);
  CHECK(result.run()["events"][0]["replicas"].Size() == 1);
  CHECK(result.run()["events"][1]["replicas"].Size() == 3);
}

TEST_CASE("detects: a write acknowledged before commit and lost with the leader") {
  const auto result = run_short_scenario("no-replication",
                                         scenario_prefix +
                                             R"("lifetime": 2, "requests": 100,
    "events": [{"type": "kill_leader", "time": 0.5}], )" +
                                             lenient_thresholds,
                                         "--virtual");
  CHECK(result.status == 1);
  CHECK(result.failed("incorrect"));
  CHECK(std::string(result.run()["events"][0]["replicas"][0].GetString()) == "0000");
  CHECK(result.run()["deaths"].Empty());
}

TEST_CASE("detects: lost data") {
  const auto result = run_short_scenario("clears-store");
  CHECK(result.status == 1);
  CHECK(result.failed("returned \"\" instead of"));
  CHECK(result.errors().count("0000 wrong value") == 1);
  CHECK(result.run()["tiers"][3].GetInt() == 3);
}

TEST_CASE("detects: duplicate replies") {
  const auto result = run_short_scenario("duplicate-reply");
  CHECK(result.errors().count("0000 answered twice") == 1);
  CHECK(result.run()["duplicates"].GetInt() > 10);
  CHECK(result.run()["tiers"][2].GetInt() == 3);
}

TEST_CASE("detects: malformed messages") {
  const auto result = run_short_scenario("invalid-json");
  CHECK(result.status == 1);
  CHECK(result.errors() == std::set<std::string>{"0000 malformed message"});
  CHECK(contains(result.out, "0000 malformed message: not JSON"));
}

TEST_CASE("detects: an unexpected exit") {
  const auto result = run_short_scenario("crashes");
  CHECK(result.status == 1);
  CHECK(result.failed("died: 0000 exit: exited with status 3"));
  CHECK(result.errors().count("0000 exit") == 1);
}

TEST_CASE("detects: a missing hello") {
  const auto result = run_short_scenario("no-hello");
  CHECK(result.status == 1);
  CHECK(result.failed("died: 0004 no hello"));
  CHECK(result.errors() == std::set<std::string>{"0004 no hello"});
}

TEST_CASE("detects: a reply with a wrong MID") {
  const auto result = run_short_scenario("wrong-mid");
  CHECK(result.status == 1);
  CHECK(result.failed("wrong MID"));
  CHECK(result.errors().count("0000 wrong MID") == 1);
}

TEST_CASE("detects: a wrong value") {
  const auto result = run_short_scenario("wrong-value");
  CHECK(result.status == 1);
  CHECK(result.failed("incorrect"));
  CHECK(result.errors() == std::set<std::string>{"0000 wrong value"});
}

TEST_CASE("detects: a message storm, and stops the run early") {
  const auto result = run_short_scenario(
      "broadcast-storm",
      scenario_prefix + R"("lifetime": 60, "requests": 60, "max_packets": 3000, )" + lenient_thresholds);
  CHECK(contains(result.out, "message storm"));
  CHECK(result.run()["stopped_at_max_packets"].GetBool() == true);
  CHECK(result.run()["total_msgs"].GetInt() >= 3000);
  CHECK(result.run()["total_msgs"].GetInt() < 3000 + 4); // the last message may be a broadcast to four peers
  CHECK(result.run()["elapsed"].GetDouble() < 50);
}

TEST_CASE("detects: a redirect loop") {
  // Only two requests, so that each is redirected often enough even on a busy machine.
  const auto result = run_short_scenario(
      "redirect-loop", scenario_prefix + R"("lifetime": 0.5, "requests": 2, )" + lenient_thresholds);
  CAPTURE(result.out);
  CHECK(result.status == 1);
  CHECK(contains(result.out, "stale-redirects"));
}

TEST_CASE("detects: silent replicas") {
  const auto result = run_short_scenario("silent");
  CHECK(result.status == 1);
  CHECK(result.failed("nothing was stored"));
  CHECK(result.failed("puts unanswered"));
  CHECK(result.errors().count("0002 silent") == 1);
}

TEST_CASE("detects: a spoofed source ID") {
  CHECK(run_short_scenario("spoofs-source").errors() == std::set<std::string>{"0000 wrong source"});
}

TEST_CASE("fail replies count as failures") {
  const auto result = run_short_scenario("fails");
  CHECK(result.run()["fails"].GetInt() > 3);
  CHECK(result.run()["failures"].GetInt() >= result.run()["fails"].GetInt());
  CHECK(result.run()["tiers"][1].GetInt() == 3);
}

TEST_CASE("excessive output blocks neither the replica nor the simulator") {
  const auto result = run_short_scenario("floods-stdout");
  CAPTURE(result.out);
  CHECK(result.status == 0);
  CHECK(contains(result.err, "(further output suppressed"));
}

TEST_CASE("parallel runs use consecutive seeds") {
  // Fifteen replicas share the machine, and must answer on real time.
  const auto light_run = scenario_prefix + R"("lifetime": 0.5, "requests": 6, )" + lenient_thresholds;
  const temp_directory dir;
  const auto result = simulate(dir, {"--real", "--replica", faulty_replica(dir, "none"), "--seed", "5",
                                     "--runs", "3", "--jobs", "3", dir.write("short.json", light_run)});
  CAPTURE(result.out);
  CHECK(result.status == 0);
  REQUIRE(result.report["runs"].Size() == 3);
  for (int i = 0; i < 3; ++i)
    CHECK(result.run(static_cast<rapidjson::SizeType>(i))["seed"].GetInt() == 5 + i);
  CHECK(contains(result.out, "short         3/3"));
  REQUIRE(result.report["scenarios"].Size() == 1);
  CHECK(result.report["scenarios"][0]["passed"].GetInt() == 3);
}

TEST_CASE("no process outlives a run, even if it ignores SIGTERM and forks") {
  adopt_orphans();
  const temp_directory dir;
  simulator sim(dir, {"--real", "--replica", faulty_replica(dir, "ignores-sigterm"),
                      dir.write("short.json", short_run)});
  const auto groups = sim.await_replicas(5);
  CHECK(groups.size() == 5);
  CHECK(sim.wait() == 1); // the course's simulator would hang
  CHECK(contains(sim.out(), "the course simulator would hang: 0002 does not exit"));
  CHECK(wait_for_groups(groups));
}

TEST_CASE("no process outlives a killed or interrupted simulator") {
  adopt_orphans();
  const auto long_run = scenario_prefix + R"("lifetime": 600, "requests": 600, )" + lenient_thresholds;
  for (int signal : {SIGKILL, SIGINT, SIGTERM}) {
    CAPTURE(signal);
    const temp_directory dir;
    simulator sim(dir, {"--real", "--jobs", "2", "--runs", "2", "--replica",
                        faulty_replica(dir, "ignores-sigterm"), dir.write("long.json", long_run)});
    const auto groups = sim.await_replicas(10);
    CHECK(groups.size() == 10);
    sim.signal(SIGUSR1); // must have no effect on the simulator
    sim.signal(signal);
    CHECK(sim.wait() == (signal == SIGKILL ? 1000 + SIGKILL : 130));
    CHECK(wait_for_groups(groups));
  }
}

TEST_CASE("bad input is rejected with a one-line error") {
  const temp_directory dir;
  const auto replica = faulty_replica(dir, "none");
  const auto good = dir.write("good.json", short_run);
  expect_rejected(dir, {"--virtual", "--real", good}, "--virtual excludes --real");
  expect_rejected(dir, {"--shrink", good}, "--shrink requires --replica");
  expect_rejected(dir, {"--real", "--replica", replica, "--shrink", good}, "cannot be combined with --real");
  expect_rejected(dir, {"--transport", "maelstrom", good}, "--transport maelstrom requires --replica");
  expect_rejected(dir, {"chaos", "--transport", "stream"}, "--transport requires --replica");
  expect_rejected(dir, {"chaos", "--replica", replica, "--faults", "throttle"},
                  "expected one of: loss, delay");
  expect_rejected(dir, {"chaos", "--replica", replica, "--keep", "f0"}, "cannot be combined with --replica");
  expect_rejected(dir, {"chaos", "--faults", "flood"},
                  "unknown fault kind \"flood\"; expected one of: crash, pause, partition");
  expect_rejected(dir, {"chaos", "--seed", "1", "--keep", "f0,x"}, "\"x\" is not a valid schedule item");
  expect_rejected(dir, {"chaos", "--seed", "-1"}, "--seed: must be a whole number");
  expect_rejected(dir, {"chaos", "--runs", "0"}, "--runs");
  expect_rejected(dir, {"chaos", "crash-4"}, "crash-4");
  expect_rejected(dir, {"--replica", replica, "--colour", good}, "--colour");
  expect_rejected(dir, {"--replica", replica, "--seed", "x", good}, "--seed");
  expect_rejected(dir, {"--replica", replica, "--seed", "-1", good}, "--seed: must be a whole number");
  expect_rejected(dir, {"--replica", replica, "--runs", "0", good}, "--runs");
  expect_rejected(dir, {"--replica", replica, "--jobs", "0", good}, "--jobs");
  expect_rejected(dir, {"--replica", dir / "none", good}, dir / "none" + ": no such replica executable");
  expect_rejected(dir, {"--replica", good, good}, good + ": the replica is not executable (try chmod +x)");
  expect_rejected(dir, {"--replica", "/", good}, "/: the replica is not executable");
  expect_rejected(dir, {"--replica", replica, "--json", "/no/such/folder/x", good},
                  "/no/such/folder/x: No such file");
  expect_rejected(dir, {"--replica", replica, good, "simple-9"}, "simple-9: no such file");
  expect_rejected(dir, {"--json", "", good}, "--json: is empty");
  expect_rejected(dir, {"--json", dir / "x", "--html", dir / "./x", good}, "would be written twice");
  expect_rejected(dir, {"chaos", "--html", dir / "x"}, "--html requires --runs 1");
  expect_rejected(dir, {"chaos", "--runs", "1", "--history", "/no/such/x"}, "/no/such/x: No such file");
  expect_rejected(dir, {"chaos", "--runs", "1", "--html", "-"}, "cannot write a report to standard output");
  expect_rejected(dir, {"chaos", "--runs", "1", "--html", "/no/such/x"}, "/no/such/x: No such file");
  expect_rejected(dir, {"chaos", "--runs", "1", "--html", dir / "x", "--trace", dir / "./x"},
                  "would be written twice");
  expect_rejected(dir, {"chaos", "--runs", "1", "--trace", "-"}, "cannot write a trace to standard output");
  expect_rejected(dir, {"simple-1", "--trace", "-"}, "cannot write a trace to standard output");
  expect_rejected(dir, {"simple-1", "--html", "-"}, "cannot write a report to standard output");
  expect_rejected(dir, {"chaos", "--keep", "f9-3"}, "\"f9-3\" ends before it begins");
  expect_rejected(dir, {"chaos", "--for", "nan"}, "--for: must be a number of seconds");
  const auto broken = dir.write("broken.json", "{\n\"lifetime\": 30,,}");
  expect_rejected(dir, {"--replica", replica, broken}, broken + ":2:16: ");
  const auto unknown =
      dir.write("unknown.json", R"({"lifetime": 1, "replicas": 5, "requests": 1, "colour": 1})");
  expect_rejected(dir, {"--replica", replica, unknown}, unknown + ": colour is not a field of a scenario");
  const auto shared = dir.write("shared.json", R"({"lifetime": 1, "replicas": 5, "workload": [
    {"time": 0, "client": 0, "type": "put", "key": "k", "value": "v"}, {"time": 1, "client": 1, "type": "get", "key": "k"}]})");
  expect_rejected(dir, {"--replica", replica, shared}, "shares the key k between clients");
  const auto text = dir.write("text", "no program\n");
  std::filesystem::permissions(text, std::filesystem::perms::owner_all);
  expect_rejected(dir, {"--replica", text, good}, text + ": a script must begin with a line such as #!");
}

TEST_CASE("runs use virtual time by default and are deterministic per seed") {
  const temp_directory dir;
  const auto first = simulate(dir, {"--seed", "7", "--runs", "2", "crash-4", "simple-1"});
  CHECK(first.status == 0);
  CHECK(std::string(first.run()["mode"].GetString()) == "virtual");
  CHECK(std::string(first.run()["hash"].GetString()).size() == 16);
  const auto second =
      simulate(dir, {"--virtual", "--seed", "7", "--runs", "2", "--jobs", "2", "crash-4", "simple-1"});
  CHECK(first.out == second.out);
  const auto other = simulate(dir, {"--seed", "8", "--runs", "2", "crash-4", "simple-1"});
  CHECK(first.out != other.out);
}

TEST_CASE("chaos prints a summary, and every event with --verbose") {
  const temp_directory dir;
  simulator summary_run(dir, {"chaos", "--seed", "1", "--runs", "5", "--for", "3"});
  CHECK(summary_run.wait() == 0);
  CHECK(contains(summary_run.out(), "5 runs from seed 1: 0 failed"));
  CHECK(summary_run.err().empty());
  simulator verbose_run(dir, {"chaos", "--seed", "1", "--runs", "1", "--faults", "crash,partition", "--keep",
                              "r0-9", "--verbose"});
  CHECK(verbose_run.wait() == 0);
  CHECK(contains(verbose_run.out(), "faults: none"));
  CHECK(contains(verbose_run.err(), "all faults healed"));
  CHECK(contains(verbose_run.err(), "seed 1: hash "));
}

TEST_CASE("chaos prints the same with any number of jobs, also when it stops at a failure") {
  const temp_directory dir;
  for (const std::vector<std::string>& search :
       {std::vector<std::string>{TROUPE_SIM, "chaos", "--verbose"},
        {FAILING_CHAOS, "--max-failures", "3", "--trace", "t.jsonl"}}) {
    const auto output_with = [&](const char* jobs) {
      auto arguments = search;
      arguments.insert(arguments.end(), {"--seed", "1", "--runs", "8", "--for", "1", "--jobs", jobs});
      const auto result = run_process(dir, arguments);
      return result.err + result.out.substr(0, result.out.find("of virtual time in"));
    };
    const auto alone = output_with("1");
    CHECK(contains(alone, "runs from seed 1"));
    CHECK((output_with("4") == alone));
  }
}

TEST_CASE("chaos accepts --shrink-reruns") {
  const temp_directory dir;
  simulator search(dir,
                   {"chaos", "--seed", "1", "--runs", "1", "--for", "1", "--shrink", "--shrink-reruns", "5"});
  CHECK(search.wait() == 0);
}

TEST_CASE("a fail fraction outside the tests object causes a warning") {
  const auto result = run_short_scenario(
      "none",
      scenario_prefix + R"("lifetime": 0.1, "requests": 10, "maximum_get_generation_fail_fraction": 1})");
  CHECK(contains(result.err, "note: short: maximum_get_generation_fail_fraction is outside tests"));
  CHECK(result.run()["tiers"].IsNull());
}

TEST_CASE("out-of-memory errors on any thread and thread creation failures are reported" *
          doctest::skip(is_sanitized)) {
  const temp_directory dir;
  run_with_more_and_more_memory(dir, "simple-1 --seed 1 --trace t.jsonl", 0);
}

TEST_CASE("running out of memory inside the JSON parser is reported" * doctest::skip(is_sanitized)) {
  const temp_directory dir;
  std::string zeros; // two bytes each, and sixteen in the parser
  for (int count = 0; count < 400'000; ++count)
    zeros += "0,";
  dir.write("large.json", R"({"x": [)" + zeros + "0]}");
  CHECK(run_with_more_and_more_memory(dir, "large.json", 2) ==
        "troupe-sim: large.json: x is not a field of a scenario\n");
}

TEST_CASE("a second signal aborts a virtual run, and ignored signals stay ignored") {
  const temp_directory dir;
  simulator sim(dir, {"chaos", "--runs", "1", "--seed", "1", "--for", "86400", "--verbose"});
  REQUIRE(troupe::test::eventually([&] { return !sim.err().empty(); })); // the run has begun
  sim.signal(SIGINT);
  sim.signal(SIGTERM);
  CHECK(sim.wait() == 130);
  const auto hung_up = run_process(
      dir, {"/bin/sh", "-c",
            "trap '' HUP; '" TROUPE_SIM "' chaos --runs 100 --seed 1 --verbose 2>events & n=0; "
            "until [ -s events ] || [ $((n += 1)) -gt 300 ]; do sleep 0.1; done; kill -HUP $!; wait $!"});
  CHECK(hung_up.status == 0);
}

TEST_CASE("file descriptor exhaustion is reported") {
  const temp_directory dir;
  dir.write("short.json", short_run);
  int rejected = 0;
  int status = 2;
  for (int descriptors = 8; status == 2; ++descriptors) {
    REQUIRE(descriptors < 200);
    const auto run = run_process(dir, {"/bin/sh", "-c",
                                       "ulimit -n " + std::to_string(descriptors) +
                                           "; exec '" TROUPE_SIM "' --real --durable short.json"});
    CAPTURE(descriptors);
    CAPTURE(run.err);
    status = run.status;
    CHECK(status <= 2);
    if (status != 2)
      continue;
    ++rejected;
    CHECK(contains(run.err, ": Too many open files\n"));
  }
  CHECK(rejected > 5);
}

TEST_CASE("a run that passed ends with its verdict and its files, and lists lost requests only on demand") {
  const temp_directory dir;
  const auto brief = simulate(dir, {"crash-4", "--seed", "4268205989", "--html", dir / "run.html"});
  CHECK(contains(brief.out, "\n1 run passed\n"));
  CHECK(contains(brief.out, "\nwrote " + dir / "run.html" + "\n"));
  CHECK_FALSE(contains(brief.out, "answered"));
  const auto verbose = simulate(dir, {"crash-4", "--seed", "4268205989", "--verbose"});
  CHECK(contains(verbose.out, "was never answered"));
}

} // namespace troupe::test::sim_test
