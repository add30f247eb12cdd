// Tests how troupe-sim reports failed runs, interrupted runs and write errors.

#include "test/app/sim_support.hpp"

#include <algorithm>
#include <csignal>
#include <doctest/doctest.h>

namespace troupe::test::report_test {

namespace {

bool mentions(const std::string& text, const std::string& part) { return text.find(part) != text.npos; }

} // namespace

TEST_CASE("a failed chaos run is reported even if its files cannot be written") {
  const temp_directory dir;
  const auto traced =
      run_process(dir, {FAILING_CHAOS, "--seed", "4", "--runs", "2", "--for", "1", "--trace", "t.jsonl"});
  CHECK(traced.status == 1);
  CHECK(mentions(traced.err, "seed 5 FAILED: "));
  CHECK(mentions(traced.err, "\ntrace: t-4.jsonl\nreport: t-4.html\n"));
  // Simulate a full disk.
  for (const std::string name : {"full-4.jsonl", "full-5.jsonl", "full.jsonl"})
    std::filesystem::create_symlink("/dev/full", dir / name);
  const auto full =
      run_process(dir, {FAILING_CHAOS, "--seed", "4", "--runs", "2", "--for", "1", "--trace", "full.jsonl"});
  CHECK(full.status == 1);
  for (const std::string seed : {"4", "5"}) {
    CHECK(mentions(full.err, "seed " + seed + " FAILED: "));
    CHECK(mentions(full.err, "\ncannot write trace: full-" + seed + ".jsonl: No space left on device\n"));
  }
  CHECK(mentions(full.out, "2 runs from seed 4: 2 failed\n"));
  for (const std::string option : {"--trace", "--html", "--history"}) {
    CAPTURE(option);
    const auto single =
        run_process(dir, {FAILING_CHAOS, "--seed", "4", "--runs", "1", "--for", "1", option, "/dev/full"});
    CHECK(single.status == 1);
    CHECK(mentions(single.err, "seed 4 FAILED: "));
    CHECK(mentions(single.err, "\ntroupe-sim: /dev/full: No space left on device\n"));
  }
  const auto no_tmpdir =
      run_process(dir, {"/usr/bin/env", "TMPDIR=/nosuch", FAILING_CHAOS, "--seed", "4", "--runs", "1"});
  CHECK(no_tmpdir.status == 1);
  CHECK(mentions(no_tmpdir.err, "\ncannot write trace: TMPDIR=/nosuch: No such file or directory\n"));
}

TEST_CASE("a bad trace path fails before the first run, and a trace write error exits with 2") {
  const temp_directory dir;
  for (const std::string runs : {"1", "5"}) {
    CAPTURE(runs);
    const auto rejected =
        run_process(dir, {TROUPE_SIM, "chaos", "--seed", "1", "--runs", runs, "--trace", "/nosuch/t"});
    CHECK(rejected.status == 2);
    CHECK(rejected.err == "troupe-sim: /nosuch/t: No such file or directory\n");
    CHECK(rejected.out.empty());
  }
  const auto full =
      run_process(dir, {TROUPE_SIM, "chaos", "--seed", "1", "--runs", "1", "--trace", "/dev/full"});
  CHECK(full.status == 2);
  CHECK(full.err == "troupe-sim: /dev/full: No space left on device\n");
  CHECK(mentions(full.out, "1 run from seed 1: 0 failed\n"));
}

TEST_CASE("stopping early by signal or --max-failures is reported") {
  const temp_directory dir;
  simulator chaos(dir, {"chaos", "--seed", "1", "--runs", "1000000", "--verbose"});
  REQUIRE(eventually([&] { return !chaos.err().empty(); }));
  chaos.signal(SIGINT);
  CHECK(chaos.wait() == 130);
  CHECK(mentions(chaos.out(), "\ninterrupted after "));
  CHECK(chaos.out().ends_with(" of 1000000 runs\n"));

  simulator runs(dir, {"crash-4", "--seed", "1", "--runs", "100000", "--verbose", "--json", dir / "report"});
  REQUIRE(eventually([&] { return !runs.err().empty(); }));
  runs.signal(SIGINT);
  CHECK(runs.wait() == 130);
  CHECK(mentions(runs.out(), "\ninterrupted after "));
  CHECK(mentions(runs.out(), " of 100000 runs\nwrote "));
  rapidjson::Document report;
  report.Parse(troupe::test::file_contents(dir / "report"));
  REQUIRE(report.IsObject());
  CHECK(report["interrupted"].GetBool());
  CHECK(report["planned_runs"].GetInt() == 100'000);
  CHECK(report["runs"].Size() < 100'000);
  const auto all = troupe::test::simulate(dir, {"simple-1", "--seed", "1", "--runs", "2"});
  CHECK_FALSE(all.report["interrupted"].GetBool());
  CHECK(all.report["planned_runs"].GetInt() == 2);

  const auto limited = run_process(dir, {FAILING_CHAOS, "--seed", "1", "--runs", "9", "--max-failures", "2"});
  CHECK(limited.status == 1);
  CHECK(limited.out.starts_with("2 runs from seed 1: 2 failed\n"));
  CHECK(limited.out.ends_with("\nstopped after 2 failures (--max-failures)\n"));
  const auto last = run_process(dir, {FAILING_CHAOS, "--seed", "1", "--runs", "1", "--max-failures", "1"});
  CHECK_FALSE(mentions(last.out, "--max-failures"));
}

TEST_CASE("a run is graded even if its trace or HTML report cannot be written") {
  const temp_directory dir;
  for (const std::string option : {"--trace", "--html"}) {
    CAPTURE(option);
    const auto full = run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", option, "/dev/full"});
    CHECK(full.status == 2);
    CHECK(mentions(full.out, "simple-1      1/1"));
    CHECK(full.err == "troupe-sim: /dev/full: No space left on device\n");
  }
}

TEST_CASE("the error for a missing temporary directory names TMPDIR") {
  const temp_directory dir;
  dir.write("failing.json",
            R"({"lifetime": 3, "replicas": 3, "requests": 60, "mix": 0.5, "start_wait": 1.5, "end_wait": 2,
              "events": [{"type": "kill_leader", "time": 1}, {"type": "kill_non_leader", "time": 1}]})");
  const auto run_without_tmpdir = [&](const std::vector<std::string>& extra) {
    std::vector<std::string> args{"/usr/bin/env", "TMPDIR=/nosuch", TROUPE_SIM, "failing.json"};
    args.insert(args.end(), extra.begin(), extra.end());
    return run_process(dir, args);
  };
  const auto failed = run_without_tmpdir({"--seed", "7"});
  CHECK(failed.status == 1);
  CHECK(mentions(failed.err, "failing (seed 7) failed; cannot write trace: TMPDIR=/nosuch: No such "
                             "file or directory\n"));
  const auto durable = run_without_tmpdir({"--real", "--durable"});
  CHECK(durable.status == 2);
  CHECK(durable.err == "troupe-sim: TMPDIR=/nosuch: No such file or directory\n");
}

TEST_CASE("replicas do not inherit TROUPE_DATA and TROUPE_TRACE from the simulator") {
  const temp_directory dir;
  dir.write(
      "short.json",
      R"({"lifetime": 0.5, "replicas": 3, "requests": 10, "mix": 0.5, "start_wait": 1.5, "end_wait": 0.5})");
  const auto run = run_process(dir, {"/usr/bin/env", "TROUPE_DATA=data", "TROUPE_TRACE=trace", TROUPE_SIM,
                                     "--real", "--replica", TROUPE_REPLICA, "short.json"});
  CHECK(mentions(run.err, "0002: "));
  CHECK(run.status < 2);
  CHECK_FALSE(std::filesystem::exists(dir / "data"));
  CHECK_FALSE(std::filesystem::exists(dir / "trace"));
}

} // namespace troupe::test::report_test
