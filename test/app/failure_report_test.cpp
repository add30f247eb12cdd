// Tests what troupe-sim does with the failures of a foreign replica: search, replay, shrink and explain.

#include "test/app/sim_support.hpp"

#include <algorithm>
#include <array>
#include <csignal>
#include <doctest/doctest.h>
#include <filesystem>

namespace troupe::test::failure_report_test {

namespace {

const std::string two_seconds = R"({"start_wait": 3, "lifetime": 2, "end_wait": 0.5, "replicas": 3,
  "requests": 200, "mix": 0.5, "tests": {"maximum_get_generation_fail_fraction": 1}})";

/// The rest of the last line that begins with the label, such as "replay:".
std::string value_of(const std::string& text, const std::string& label) {
  const auto at = text.rfind("  " + label);
  REQUIRE_MESSAGE(at != text.npos, text);
  const auto begin = text.find_first_not_of(' ', at + 2 + label.size());
  return text.substr(begin, text.find('\n', begin) - begin);
}

} // namespace

TEST_CASE("on virtual time, retries are as many as in the course, and reach a new leader together") {
  const temp_directory dir;
  const auto scenario =
      dir.write("six.json", R"({"start_wait": 1, "lifetime": 0.1, "replicas": 3, "requests": 6, "mix": 0})");
  const auto result = simulate(
      dir, {"--seed", "1", "--verbose", "--replica", link_replica(dir, "minimal.py", "hesitates"), scenario});
  CHECK(result.run()["failures"].GetInt() > 5'000);
  std::vector<double> times;
  for (auto at = result.err.find("put at "); at != std::string::npos; at = result.err.find("put at ", at + 1))
    times.push_back(std::stod(result.err.substr(at + 7, 20)));
  REQUIRE(times.size() == 6);
  CHECK(times.back() - times.front() < 0.003);
}

TEST_CASE("the message above a long stack is shown") {
  const temp_directory dir;
  CHECK(contains(simulate(dir, {"--replica", link_replica(dir, "minimal.py", "throws"), "simple-1"}).out,
                 "Error: no such module"));
}

TEST_CASE("an interrupted run says what has happened so far") {
  const temp_directory dir;
  const auto scenario =
      dir.write("long.json",
                R"({"lifetime": 3000, "replicas": 3, "requests": 100000, "mix": 0, "max_packets": 1000000})");
  simulator run(dir, {"--verbose", "--replica", link_replica(dir, "minimal.py", "hesitates"), scenario});
  REQUIRE(eventually([&] { return contains(run.err(), "put at 6"); }));
  run.signal(SIGINT);
  CHECK(run.wait() == 130);
  CHECK(contains(run.err(), "requests were answered"));
  CHECK(contains(run.err(), " copy\n  the last was {"));
}

TEST_CASE("a failed virtual run is explained, and its printed command gives the same trace") {
  const temp_directory dir;
  const auto first = simulate(dir, {"--seed", "1", "--replica", link_replica(dir, "minimal.py", "forgets"),
                                    dir.write("a b.json", two_seconds)});
  CAPTURE(first.out);
  CHECK(first.status == 1);
  CHECK(std::string(first.run()["mode"].GetString()) == "virtual");
  CHECK(contains(first.out, "0000 (which named itself leader) acknowledged"));
  CHECK(contains(first.out, "repeated it exactly"));
  CHECK(contains(first.out, "virtual time hides slow code"));
  CHECK(file_contents(dir / value_of(first.out, "page:")).starts_with("<!"));
  const auto trace = dir / value_of(first.out, "trace:");
  CHECK(run_process(dir, {TROUPE_CHECK, "trace", trace}).status == 1);
  const auto recorded = file_contents(trace);
  std::filesystem::remove(trace);
  CHECK(run_printed(dir, value_of(first.out, "replay:")).status == 1);
  CHECK((file_contents(trace) == recorded));
}

TEST_CASE("a failure shrinks to a file that replays it") {
  const temp_directory dir;
  const auto result = simulate(dir, {"--replica", faulty_replica(dir, "no-replication"), "crash-3", "--seed",
                                     "1", "--shrink", "--shrink-time", "500"});
  CAPTURE(result.out);
  CHECK(result.status == 1);
  CHECK(contains(result.err, "runs: 2 requests and 1 fault\n"));
  CHECK(contains(result.out, "kill_leader (0000)"));
  const auto replayed = run_printed(dir, value_of(result.out, "replay:"));
  CHECK(contains(replayed.out, "crash-3-1-small"));
  CHECK(replayed.status == 1);
  CHECK(run_process(dir, {TROUPE_SIM, "troupe-failures/crash-3-1-small.json"}).status == 0); // troupe-replica
}

TEST_CASE("shrinking that is out of time keeps a file that replays the failure") {
  const temp_directory dir;
  const auto result =
      simulate(dir, {"--replica", faulty_replica(dir, "clears-store"), dir.write("short.json", two_seconds),
                     "--seed", "1", "--shrink", "--shrink-time", "0.001"});
  CHECK(contains(result.out, "stopped early"));
  CHECK(run_printed(dir, value_of(result.out, "replay:")).status == 1);
}

TEST_CASE("the last output of a crashed replica is shown, and all of it is in a file") {
  for (const std::string clock : {"--virtual", "--real"}) {
    const temp_directory dir;
    const auto result =
        simulate(dir, {clock, "--seed", "1", "--replica", link_replica(dir, "minimal.py", "raises"),
                       dir.write("short.json", two_seconds)});
    CAPTURE(result.out);
    CHECK(contains(result.out, "died: 0000: exited with status 1"));
    CHECK(contains(result.out, "    ValueError: the hundredth message\n"));
    const auto output = file_contents(dir / value_of(result.out, "output:"));
    CHECK(contains(output, " 0000 message 1 line 0\n"));
    CHECK(std::ranges::count(output, '\n') > 2000);
    CHECK(std::filesystem::exists(dir / value_of(result.out, "page:")));
    if (clock == "--real")
      CHECK(value_of(result.out, "search:").starts_with("troupe-sim --replica ./raises "));
  }
}

TEST_CASE("only ten failed runs of a command leave files") {
  const temp_directory dir;
  const auto result = simulate(dir, {"--replica", faulty_replica(dir, "wrong-value"), "--runs", "12",
                                     "--seed", "1", dir.write("short.json", two_seconds)});
  CHECK(contains(result.out, "12 of 12 runs failed"));
  CHECK(std::ranges::count_if(std::filesystem::directory_iterator(dir / "troupe-failures"),
                              [](const auto& file) { return file.path().extension() == ".html"; }) == 10);
}

TEST_CASE("a flood gets the course's grade, but is inconclusive, and fails a chaos run") {
  const temp_directory dir;
  const auto replica = link_replica(dir, "minimal.py", "floods");
  const auto course =
      simulate(dir, {"--replica", replica, "--seed", "1", dir.write("flood.json", R"({"lifetime": 30,
    "replicas": 5, "requests": 500, "max_packets": 3000, "events": [{"type": "kill_leader", "time": 25}]})")});
  CAPTURE(course.out);
  CHECK(course.status == 1); // this replica also acknowledges puts before it has copied them
  CHECK(contains(course.out, "broken rules of Raft: ack-before-majority"));
  CHECK(contains(course.out, "unknown: 1 of 1 run did not fail, but left something untested"));
  CHECK(course.run()["passed"].GetBool());
  CHECK(contains(course.out, "warning: stopped at max_packets"));
  CHECK(contains(course.out, "no fault was tested"));
  CHECK(contains(course.out, "0000 message storm"));
  const auto chaos = simulate(dir, {"--replica", replica, "--seed", "1", dir.write("checked.json", R"({
    "lifetime": 3, "replicas": 5, "requests": 300, "checks": "linearizability"})")});
  CHECK(chaos.status == 1);
  CHECK(contains(chaos.out, "0000: message storm"));
}

TEST_CASE("a replica that blocks, or floods the simulator itself, is named") {
  const temp_directory dir;
  const auto scenario = dir.write("long.json", R"({"lifetime": 10, "replicas": 3, "requests": 400})");
  const auto run = [&](const std::string& defect) {
    return simulate(dir, {"--replica", link_replica(dir, "minimal.py", defect), "--seed", "1", scenario}).out;
  };
  CHECK(contains(run("blocks"), "warning: 0000 may hang: it sent nothing after "));
  CHECK(contains(run("greets"), "0000 message storm"));
  CHECK_FALSE(contains(run("correct"), "warning"));
}

TEST_CASE("a replica that never answers is shrunk as a stall, and one that never starts ends the search") {
  const temp_directory dir;
  const auto mute = simulate(dir, {"--replica", link_replica(dir, "minimal.py", "mute"), "simple-1", "--seed",
                                   "1", "--shrink", "--shrink-time", "500"});
  CHECK_MESSAGE(contains(mute.out, "no progress: no put was acknowledged"), mute.out);
  CHECK(
      contains(simulate(dir, {"--replica", "/bin/false", "--jobs", "1"}).out, "stopped after 1 of 17 runs"));
}

TEST_CASE("a script that cannot start is rejected with the reason") {
  const temp_directory dir;
  const std::vector<std::array<std::string, 2>> cases{
      {"#!/usr/bin/env python3\r\n", "Windows line endings"},
      {"import sys\n", "must begin with a line such as #!"},
      {"#!/no/python\n", "/no/python\", which is not installed"}};
  for (const auto& [text, reason] : cases) {
    const auto script = dir.write("script", text);
    std::filesystem::permissions(script, std::filesystem::perms::owner_all);
    const auto result = simulator(dir, {"--replica", script}).finish();
    CHECK(result.status == 2);
    CHECK_MESSAGE(contains(result.err, reason), result.err);
  }
}

TEST_CASE("a simulator that gets SIGKILL leaves no temporary directory") {
  const temp_directory dir;
  const temp_directory temporary;
  process sim({"/usr/bin/env", "TMPDIR=" + temporary.path(), TROUPE_SIM, "--real", "--durable", "simple-1"},
              dir.path());
  const auto is_clean = [&] { return std::filesystem::is_empty(temporary.path()); };
  // A replica's directory shows that the simulator has finished creating the one around it.
  REQUIRE(eventually([&] {
    return !is_clean() && !std::filesystem::is_empty(*std::filesystem::directory_iterator(temporary.path()));
  }));
  sim.signal(SIGKILL);
  CHECK(eventually(is_clean));
}

TEST_CASE("a wrong transport suggests the right one, and ends the search") {
  const temp_directory dir;
  const auto datagram = link_replica(dir, "minimal.py", "correct");
  const auto node = link_replica(dir, "maelstrom_node.py", "node");
  const auto real_only = dir.write("wrapper", "#!/bin/sh\nunset LD_PRELOAD\nexec " + datagram + " \"$@\"\n");
  std::filesystem::permissions(real_only, std::filesystem::perms::owner_all);
  const std::vector<std::array<std::string, 3>> cases{{real_only, "stream", "datagram"},
                                                      {datagram, "stream", "datagram"},
                                                      {datagram, "maelstrom", "datagram"},
                                                      {node, "datagram", "maelstrom"}};
  for (const auto& [replica, given, right] : cases) {
    const auto result = simulate(dir, {"--replica", replica, "--transport", given, "--jobs", "1"});
    CAPTURE(result.out);
    CHECK(result.status == 1);
    CHECK(contains(result.out, "but it does with --transport " + right));
    CHECK(contains(result.out, "stopped after 1 of 17 runs"));
  }
}

TEST_CASE("troupe-replica passes chaos runs as a foreign process, also with restarts and duplicates") {
  const temp_directory dir;
  const std::vector<std::string> chaos{"chaos", "--replica", TROUPE_REPLICA, "--seed", "1", "--runs", "4"};
  auto durable = chaos;
  durable.insert(durable.end(), {"--durable", "--faults", "crash,duplicate,partition"});
  for (const auto& arguments : {chaos, durable}) {
    const auto result = simulator(dir, arguments).finish();
    CAPTURE(result.out);
    CHECK(result.status == 0);
    CHECK(contains(result.out, "4 runs from seed 1: 0 failed"));
    CHECK(contains(result.out, " restart") == (arguments != chaos));
  }
}

TEST_CASE("a Maelstrom node passes, and its stale reads are found, shrunk and explained") {
  const temp_directory dir;
  const auto correct =
      simulate(dir, {"--transport", "maelstrom", "--replica", link_replica(dir, "maelstrom_node.py", "node"),
                     "crash-4", "--seed", "1"});
  CAPTURE(correct.out);
  CHECK(correct.status == 0);
  CHECK(correct.run()["puts_ok"].GetInt() > 100);
  CHECK(correct.run()["events"][1]["replicas"].Size() == 1);
  const auto stale = simulator(dir, {"chaos", "--transport", "maelstrom", "--replica",
                                     link_replica(dir, "maelstrom_node.py", "stale"), "--seed", "1", "--runs",
                                     "1", "--for", "3", "--shrink", "--shrink-time", "3"})
                         .finish();
  CAPTURE(stale.out);
  CHECK(stale.status == 1);
  CHECK(contains(stale.out, "not linearizable"));
  CHECK(contains(stale.out, " shared keys"));
  CHECK(contains(run_printed(dir, value_of(stale.out, "replay:")).out, "not linearizable"));
}

} // namespace troupe::test::failure_report_test
