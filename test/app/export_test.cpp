// End-to-end export tests that run troupe-sim, troupe-trace and troupe-check.

#include "test/app/sim_support.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <map>
#include <set>
#include <unistd.h>

namespace troupe::test::export_test {

namespace {

process_result export_to(const temp_directory& dir, const std::string& target,
                         std::vector<std::string> extra_args) {
  std::vector<std::string> args{TROUPE_TRACE, "export", "--to", target};
  args.insert(args.end(), extra_args.begin(), extra_args.end());
  return run_process(dir, args);
}

constexpr const char* targets[] = {"perfetto", "history"};

/// Runs real processes and returns the trace files of the simulator and the replicas.
std::vector<std::string> record_real_run(const temp_directory& dir) {
  dir.write("short.json",
            R"({"lifetime": 3, "replicas": 3, "requests": 60, "mix": 0.5, "start_wait": 1, "end_wait": 1})");
  const auto run = run_process(
      dir, {TROUPE_SIM, "--real", "--replica", TROUPE_REPLICA, "short.json", "--trace", "t.jsonl"});
  CAPTURE(run.err);
  REQUIRE(run.status != 2);
  return {"t.jsonl", "t.jsonl.0000", "t.jsonl.0001", "t.jsonl.0002"};
}

/// The names of the processes in a Perfetto export to which a path of arrows leads from a client.
std::set<std::string> reached_from_clients(const rapidjson::Document& document) {
  std::map<int, std::string> names;
  std::set<std::string> reached;
  std::string source; // the start of an arrow directly precedes its end
  for (const auto& event : document["traceEvents"].GetArray())
    if (event["name"] == "process_name")
      names[event["pid"].GetInt()] = event["args"]["name"].GetString();
  for (const auto& event : document["traceEvents"].GetArray()) {
    const auto& name = names[event["pid"].GetInt()];
    if (event["ph"] == "s")
      source = name;
    else if (event["ph"] == "f" &&
             (source.starts_with("client ") || (reached.contains(source) && source != name)))
      reached.insert(name);
  }
  return reached;
}

} // namespace

TEST_CASE("export: output is identical on stdout and in a file") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "crash-4", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  for (const auto* target : targets) {
    CAPTURE(target);
    const auto result = export_to(dir, target, {"a.jsonl"});
    CHECK(result.status == 0);
    CHECK(result.err.empty());
    CHECK(result.out.size() > 10'000);
    const auto written = export_to(dir, target, {"a.jsonl", "-o", "out.file"});
    CHECK(written.status == 0);
    CHECK(written.out.empty());
    const bool same = file_contents(dir / "out.file") == result.out;
    CHECK(same);
  }
  const auto checked = run_process(dir, {TROUPE_CHECK, "history", "out.file"});
  CHECK(checked.status == 0);
  CHECK(checked.out == "out.file: linearizable\n");
}

TEST_CASE("export: supports a time range") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "crash-4", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  const auto whole = export_to(dir, "perfetto", {"a.jsonl"}).out;
  const auto excerpt = export_to(dir, "perfetto", {"a.jsonl", "--from", "12.5", "--until", "13.2"}).out;
  CHECK(excerpt.size() > 1000);
  CHECK(excerpt.size() < whole.size() / 10);
}

TEST_CASE("export: merges the traces of real replicas") {
  const temp_directory dir;
  const auto files = record_real_run(dir);
  for (const auto* target : targets) {
    CAPTURE(target);
    const auto result = export_to(dir, target, files);
    CHECK(result.status == 0);
    CHECK(result.err.empty());
    dir.write(target, result.out);
  }
  CHECK(run_process(dir, {TROUPE_CHECK, "history", "history"}).status == 0);
  rapidjson::Document document;
  document.Parse(file_contents(dir / "perfetto"));
  REQUIRE_FALSE(document.HasParseError());
  // Causes cross the files: arrows lead from a client through the leader to every replica.
  const auto reached = reached_from_clients(document);
  for (const auto* name : {"replica 0000", "replica 0001", "replica 0002"})
    CHECK_MESSAGE(reached.contains(name), name);
}

TEST_CASE("export: errors print one line and exit with status 2") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  dir.write("other", "no trace\n");
  dir.write("empty", "");
  const auto rejected = [&](const std::vector<std::string>& extra_args,
                            const std::string& target = "perfetto") {
    const auto result = export_to(dir, target, extra_args);
    CAPTURE(extra_args.front());
    CAPTURE(extra_args.back());
    CAPTURE(result.err);
    CHECK(result.status == 2);
    CHECK(std::count(result.err.begin(), result.err.end(), '\n') == 1);
    return result.err;
  };
  rejected({"other"});
  rejected({"empty"});
  rejected({"missing"});
  rejected({"."});
  rejected({"a.jsonl", "other"});
  rejected({"a.jsonl"}, "paper");
  for (const auto* removed : {"shiviz", "porcupine"})
    CHECK(rejected({"a.jsonl"}, removed).find("has been removed") != std::string::npos);
  rejected({"a.jsonl", "--from", "2"}, "history");
  CHECK(rejected({"a.jsonl", "-o", "no/such"}).find("no/such: No such file") != std::string::npos);
  for (const auto* target : targets)
    CHECK(rejected({"a.jsonl", "-o", "/dev/full"}, target).find("/dev/full: No space left") !=
          std::string::npos);
  CHECK(rejected({"a.jsonl", "-o", "./a.jsonl"}).find("would overwrite an input file") != std::string::npos);
  const auto full =
      run_process(dir, {TROUPE_TRACE, "export", "--to", "history", "a.jsonl"}, {.out = "/dev/full"});
  CHECK(full.status == 2);
  CHECK(full.err == "troupe-trace: standard output: No space left on device\n");
  CHECK(file_contents(dir / "a.jsonl").size() > 1000);
}

TEST_CASE("export: a truncated trace is exported for Perfetto up to the last complete line") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  const auto text = file_contents(dir / "a.jsonl");
  dir.write("truncated.jsonl", text.substr(0, text.size() / 2));
  const auto result = export_to(dir, "perfetto", {"truncated.jsonl"});
  CHECK(result.status == 0);
  CHECK(result.err.find("is truncated: ignoring the rest of the file") != result.err.npos);
  CHECK(result.out.size() > 1000);
}

TEST_CASE("tools: stats and explain say how long a request took to fail") {
  const temp_directory dir;
  dir.write("a.jsonl", R"({"event":"header","format":4,"mode":"real","replica":"0000"}
{"event":"message","id":1,"replica":"0000","from":"x","to":"router","type":"submitted","content":{"list":[{"id":{"client":"0000","MID":"m"},"command":["X"]}]},"sent":0,"begin":0,"end":1}
{"event":"message","id":2,"replica":"0000","from":"router","to":"caller","type":"send_reply","content":{"reply":{"type":"client_fail","id":{"client":"0000","MID":"m"},"reason":"timed out"}},"sent":10000000000,"begin":10000000000,"end":10000000000}
)");
  const auto stats = run_process(dir, {TROUPE_TRACE, "stats", "a.jsonl"}).out;
  CHECK_MESSAGE(stats.find("failed requests: 1; the slowest of them was m, with 10") != stats.npos, stats);
  const auto explained = run_process(dir, {TROUPE_TRACE, "explain", "m", "a.jsonl"}).out;
  CHECK_MESSAGE(explained.find("and failed after 10") != explained.npos, explained);
}

TEST_CASE("tools: stats names the client if explain needs it, and explain names the command") {
  std::string trace = R"({"event":"header","format":4,"mode":"real","replica":"0000"})"
                      "\n";
  int id = 0;
  const auto add = [&](const char* client, const char* mid, const char* reply, int seconds) {
    trace += fmt::format(
        R"({{"event":"message","id":{0},"replica":"0000","from":"network","to":"router","type":"client_request","content":{{"id":{{"client":"{2}","MID":"{3}"}},"command":["GET","{2}"]}},"sent":{5}000000000,"begin":{5}000000000,"end":{5}000000000}}
{{"event":"message","id":{1},"cause":{0},"replica":"0000","from":"router","to":"network","type":"send_reply","content":{{"reply":{{"type":"{4}","id":{{"client":"{2}","MID":"{3}"}}}}}},"sent":{6}000000000,"begin":{6}000000000,"end":{6}000000000}}
)",
        id + 1, id + 2, client, mid, reply, 10 * id + 1, 10 * id + 1 + seconds);
    id += 2;
  };
  const temp_directory dir;
  const auto check_tool = [&](std::vector<std::string> arguments, std::string_view expected) {
    dir.write("a.jsonl", trace);
    arguments.insert(arguments.begin(), TROUPE_TRACE);
    arguments.emplace_back("a.jsonl");
    const auto out = run_process(dir, arguments).out;
    CHECK_MESSAGE(out.contains(expected), out);
  };
  add("C001", "m", "client_ok", 2);
  add("C001", "n", "client_fail", 3);
  check_tool({"stats"}, "the slowest was m, with ");
  check_tool({"stats"}, "the slowest of them was n, with 3");
  add("C002", "m", "client_ok", 1);
  add("C002", "n", "client_ok", 1);
  check_tool({"stats"}, "the slowest was m (--client C001), with ");
  check_tool({"stats"}, "the slowest of them was n (--client C001), with 3");
  check_tool({"explain", "m", "--client", "C001"}, "its command: GET C001\n");
  check_tool({"explain", "n", "--client", "C001"}, "its command: GET C001\n");
}

TEST_CASE("tools: write errors are reported and inputs are never overwritten") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  const auto before = file_contents(dir / "a.jsonl");
  for (const std::vector<std::string>& args : {std::vector<std::string>{TROUPE_TRACE, "stats", "a.jsonl"},
                                               {TROUPE_TRACE, "explain", "5", "a.jsonl"},
                                               {TROUPE_TRACE, "html", "a.jsonl", "-o", "-"},
                                               {TROUPE_SIM, "simple-1"},
                                               {TROUPE_SIM, "chaos", "--runs", "1"},
                                               {TROUPE_CHECK, "trace", "a.jsonl"}}) {
    CAPTURE(args[1]);
    const auto full = run_process(dir, args, {.out = "/dev/full"});
    CHECK(full.status == (args[0] == TROUPE_CHECK ? 3 : 2));
    CAPTURE(full.err);
    CHECK(full.err.find(": standard output: ") != full.err.npos);
    CHECK(std::count(full.err.begin(), full.err.end(), '\n') == 1);
  }
  for (const std::string args :
       {"'" TROUPE_TRACE "' html a.jsonl -o b", "'" TROUPE_TRACE "' export a.jsonl --to perfetto -o b",
        "'" TROUPE_SIM "' simple-1 --trace b", "'" TROUPE_SIM "' simple-1 --json b",
        "'" TROUPE_SIM "' chaos --runs 1 --seed 1 --history b"}) {
    CAPTURE(args);
    const auto limited = run_process(dir, {"/bin/sh", "-c", "ulimit -f 1; exec " + args});
    CHECK(limited.status == 2);
    CHECK_MESSAGE(limited.err.find(": File too large\n") != std::string::npos, limited.err);
  }
  dir.write("a.json", R"({"lifetime": 1, "replicas": 3, "requests": 10})");
  for (const std::vector<std::string>& args :
       {std::vector<std::string>{TROUPE_TRACE, "html", "a.jsonl", "-o", "./a.jsonl"},
        {TROUPE_CHECK, "history", "a.jsonl", "--json", "a.jsonl"},
        {TROUPE_SIM, "a.json", "--json", "a.json"},
        {TROUPE_SIM, "a.json", "--trace", "a.json"}}) {
    CAPTURE(args[1]);
    const auto rejected = run_process(dir, args);
    CHECK(rejected.status == (args[0] == TROUPE_CHECK ? 3 : 2));
    CHECK(rejected.err.find("would overwrite an input file\n") != std::string::npos);
  }
  CHECK(file_contents(dir / "a.jsonl") == before);
  const auto twice = run_process(dir, {TROUPE_CHECK, "trace", "a.jsonl", "./a.jsonl"});
  CHECK(twice.status == 3);
  CHECK(twice.err == "troupe-check: ./a.jsonl is given twice\n");
  dir.write("network.jsonl",
            "{\"event\":\"header\",\"format\":4}\n{\"event\":\"end\",\"at\":1,\"text\":\"\"}\n");
  const auto empty_trace = run_process(dir, {TROUPE_CHECK, "trace", "network.jsonl"});
  CHECK(empty_trace.status == 2);
  CHECK(empty_trace.out.starts_with("unknown: "));
}

} // namespace troupe::test::export_test
