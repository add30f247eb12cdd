// End-to-end tracing tests: troupe-sim and troupe-replica write traces, and troupe-trace and troupe-check
// read them.

#include "test/app/sim_support.hpp"

#include <algorithm>
#include <csignal>
#include <doctest/doctest.h>
#include <fcntl.h>
#include <filesystem>
#include <sstream>
#include <sys/stat.h>
#include <unistd.h>

namespace troupe::test::app_trace_test {

namespace {

std::string line_with(const std::string& text, const std::string& part) {
  const auto at = text.find(part);
  REQUIRE(at != text.npos);
  const auto begin = text.rfind('\n', at) + 1;
  return text.substr(begin, text.find('\n', at) - begin);
}

std::string member(const std::string& line, const std::string& name) {
  const auto at = line.find("\"" + name + "\":\"");
  REQUIRE(at != line.npos);
  const auto begin = at + name.size() + 4;
  return line.substr(begin, line.find('"', begin) - begin);
}

} // namespace

TEST_CASE("trace: check, show, explain, stats and diff work on a virtual run") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "crash-4", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  REQUIRE(run_process(dir, {TROUPE_SIM, "crash-4", "--seed", "7", "--trace", "b.jsonl"}).status == 0);
  const auto text = file_contents(dir / "a.jsonl");
  CHECK(text == file_contents(dir / "b.jsonl"));
  CHECK(member(text.substr(0, text.find('\n')), "command") == "troupe-sim crash-4 --seed 7");

  const auto checked = run_process(dir, {TROUPE_CHECK, "trace", "a.jsonl"});
  CHECK(checked.status == 0);
  CHECK(checked.out.find("no Raft invariant violated") != checked.out.npos);

  const auto changes = run_process(dir, {TROUPE_TRACE, "show", "--changes", "--term", "1", "a.jsonl"});
  CHECK(changes.status == 0);
  CHECK(changes.out.find("role=leader") != changes.out.npos);
  CHECK(changes.out.find("  => lease_until=") == changes.out.npos); // lease extensions are hidden
  CHECK(changes.out.find('\x1B') == changes.out.npos);              // no colors without a terminal

  const auto writes = run_process(dir, {TROUPE_TRACE, "show", "--type", "SET", "a.jsonl"});
  CHECK(writes.out.find("command=[SET, ") != writes.out.npos);
  CHECK(writes.out.find("command=[GET, ") == writes.out.npos);

  const auto key = member(line_with(text, "\"type\":\"get\""), "key");
  const auto filtered = run_process(dir, {TROUPE_TRACE, "show", "--key", key, "a.jsonl"});
  CHECK(filtered.status == 0);
  for (const auto& part : std::vector<std::string>{"sent put MID=", "command=[SET, " + key,
                                                   "sent get MID=", "send_reply", "sent ok MID="})
    CHECK_MESSAGE(filtered.out.find(part) != filtered.out.npos, part);
  CHECK(run_process(dir, {TROUPE_TRACE, "show", "--key", "no-such-key", "a.jsonl"}).status == 1);

  const auto mid = member(line_with(text, "\"type\":\"client_ok\""), "MID");
  const auto explained = run_process(dir, {TROUPE_TRACE, "explain", "--verbose", mid, "a.jsonl"});
  const auto answer = run_process(dir, {TROUPE_TRACE, "explain", mid, "a.jsonl"}).out;
  CHECK((contains(answer, ", and answered after ") && contains(answer, "  the link from ") &&
         !contains(answer, "send_reply")));
  CHECK(explained.status == 0);
  for (const auto* part :
       {"client_request", "append_request", "send_reply", "causal path to client_ok", "network"})
    CHECK_MESSAGE(explained.out.find(part) != explained.out.npos, part);
  CHECK(explained.out.find(";\n") == explained.out.npos);
  CHECK(run_process(dir, {TROUPE_TRACE, "explain", "unknown-mid", "a.jsonl"}).status == 1);

  const auto why = run_process(dir, {TROUPE_TRACE, "show", "--why", "a.jsonl"}).out;
  CHECK(contains(why, " asks for pre-votes: it has had no new heartbeat from its leader "));
  CHECK_FALSE(contains(why, "append_request"));
  CHECK(contains(changes.out, " becomes the leader of term 1: 3 voters, a majority, have voted for it"));
  CHECK(contains(explained.out, ": a majority has stored that entry"));
  const auto leaders = run_process(dir, {TROUPE_TRACE, "stats", "a.jsonl"}).out;
  CHECK(contains(leaders, "that ended because it crashed\n"));
  CHECK(contains(leaders, "it campaigned because it has had no new heartbeat from its leader "));
  REQUIRE(run_process(dir, {TROUPE_TRACE, "export", "--to", "perfetto", "-o", "a.json", "a.jsonl"}).status ==
          0);
  CHECK(contains(file_contents(dir / "a.json"), " becomes the leader of term 1: "));

  const auto stats = run_process(dir, {TROUPE_TRACE, "stats", "--json", "a.jsonl"});
  CHECK(stats.status == 0);
  rapidjson::Document document;
  document.Parse(stats.out.c_str());
  REQUIRE(!document.HasParseError());
  CHECK(document["leaders"].Size() >= 3); // two leaders were killed
  const auto answered = document["latency"]["all"]["requests"].GetUint();
  CHECK(answered > 200);
  for (const auto& stage : document["latency"].GetObject()) // a request counts once per stage
    CHECK(stage.value["requests"].GetUint() <= answered);

  CHECK(run_process(dir, {TROUPE_TRACE, "diff", "a.jsonl", "b.jsonl"}).status == 0);
  REQUIRE(run_process(dir, {TROUPE_SIM, "crash-4", "--seed", "8", "--trace", "c.jsonl"}).status == 0);
  const auto diff = run_process(dir, {TROUPE_TRACE, "diff", "a.jsonl", "c.jsonl"});
  CHECK(diff.status == 1);
  CHECK(diff.out.starts_with(
      "traces are from different runs: A is crash-4, seed 7, virtual, B is crash-4, seed 8, "
      "virtual\ntraces diverge at line "));
  for (const auto& args : {std::vector<std::string>{TROUPE_CHECK, "trace"}, {TROUPE_TRACE, "stats"}}) {
    const auto mixed = run_process(dir, {args[0], args[1], "a.jsonl", "c.jsonl"});
    CHECK(mixed.status == (args[0] == TROUPE_CHECK ? 3 : 2));
    CHECK(mixed.err.ends_with(": a.jsonl: a virtual-time trace cannot be merged with other files\n"));
  }
}

TEST_CASE("trace: equal MIDs from different clients are distinct requests") {
  const temp_directory dir;
  std::string text = R"({"event":"header","format":4,"program":"0","mode":"real","seed":1})"
                     "\n";
  int at = 0;
  const auto add = [&](const std::string& to, const std::string& type, const std::string& content) {
    at += 1000;
    const auto now = std::to_string(at);
    text += R"({"event":"message","id":)" + now + R"(,"lamport":)" + now +
            R"(,"replica":"0000","from":"x","to":")" + to + R"(","sent":)" + now + R"(,"begin":)" + now +
            R"(,"end":)" + now + R"(,"depth":0,"type":")" + type + R"(","content":)" + content + "}\n";
  };
  for (const std::string client : {"C000", "C001"}) {
    const auto id = R"("id":{"client":")" + client + R"(","MID":"1"})";
    add("router", "client_request", "{" + id + R"(,"command":["GET","k"]})");
    add("network", "send_reply", R"({"reply":{"type":"client_ok",)" + id + R"(,"result":""}})");
  }
  dir.write("t.jsonl", text);
  const auto stats = run_process(dir, {TROUPE_TRACE, "stats", "--json", "t.jsonl"});
  REQUIRE(stats.status == 0);
  rapidjson::Document document;
  document.Parse(stats.out.c_str());
  CHECK(document["latency"]["all"]["requests"].GetUint() == 2);
  CHECK(document["latency"]["all"]["max_ns"].GetInt() == 1000);
}

TEST_CASE("trace: a failed run saves its trace automatically and prints the path") {
  const temp_directory dir;
  // The cluster loses its quorum, so requests go unanswered.
  dir.write("failing.json",
            R"({"lifetime": 3, "replicas": 3, "requests": 60, "mix": 0.5, "start_wait": 1.5, "end_wait": 2,
              "events": [{"type": "kill_leader", "time": 1}, {"type": "kill_non_leader", "time": 1}]})");
  const auto failed =
      run_process(dir, {"/usr/bin/env", "TMPDIR=" + dir / ".", TROUPE_SIM, "failing.json", "--seed", "7"});
  REQUIRE(failed.status == 1);
  const std::string prefix = "failed; trace: ";
  const auto line = line_with(failed.out + failed.err, prefix);
  const auto path = line.substr(line.find(prefix) + prefix.size());
  const auto explicit_run =
      run_process(dir, {TROUPE_SIM, "failing.json", "--seed", "7", "--trace", "wanted.jsonl"});
  CHECK(file_contents(path) == file_contents(dir / "wanted.jsonl"));
  CHECK((explicit_run.out + explicit_run.err).find(prefix) == std::string::npos);
}

TEST_CASE("trace: recording does not change a chaos run") {
  const temp_directory dir;
  const auto plain = run_process(dir, {TROUPE_SIM, "chaos", "--seed", "7", "--runs", "1", "--verbose"});
  const auto traced = run_process(
      dir, {TROUPE_SIM, "chaos", "--seed", "7", "--runs", "1", "--verbose", "--trace", "t.jsonl"});
  CHECK(line_with(plain.out + plain.err, "hash") == line_with(traced.out + traced.err, "hash"));
  CHECK(run_process(dir, {TROUPE_CHECK, "trace", "t.jsonl"}).status == 0);
}

TEST_CASE("trace: an injected violation is detected") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  auto text = file_contents(dir / "a.jsonl");
  // Another replica claims to lead the same term.
  auto line = line_with(text, "\"role\":\"leader\"");
  const auto replica = member(line, "replica");
  const auto at = text.find(line) + line.size() + 1;
  line.replace(line.find("\"replica\":\"" + replica), 15, "\"replica\":\"0042");
  line.replace(line.find("\"raft\":{"), 8, "\"raft\":{\"term\":1,");
  line.replace(line.find("\"id\":"), 5, "\"id\":9000");
  line.resize(std::min(line.rfind(",\"line\":"), line.size() - 1)); // a copy of its number would be damage
  text.insert(at, line + "}\n");
  dir.write("injected.jsonl", text);
  const auto checked = run_process(dir, {TROUPE_CHECK, "trace", "injected.jsonl"});
  CHECK(checked.status == 1);
  CHECK(checked.out.find("violation: election safety: ") != checked.out.npos);
  // The checker prints the same timestamp as `show`.
  const auto shown = run_process(dir, {TROUPE_TRACE, "show", "--replica", "0042", "injected.jsonl"});
  CHECK(checked.out.find("\n  " + line_with(shown.out, "0042/raft").substr(0, 8)) != checked.out.npos);
}

TEST_CASE("trace: explain shows all attempts of a request, given any of its MIDs") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  const auto text = file_contents(dir / "a.jsonl");
  const auto redirect = text.find("\"type\":\"redirect\"");
  REQUIRE(redirect != text.npos);
  const auto first = member(text.substr(redirect), "MID");
  const auto second = member(text.substr(text.find('\n', redirect)), "MID");
  REQUIRE(first != second);
  const auto explained = run_process(dir, {TROUPE_TRACE, "explain", "--verbose", second, "a.jsonl"}).out;
  CHECK(run_process(dir, {TROUPE_TRACE, "explain", "--verbose", first, "a.jsonl"}).out == explained);
  const auto both = first + ", " + second;
  std::size_t at = 0;
  for (const auto& part :
       {"sent it 2 times, as " + both, "sent put MID=" + first, "sent redirect MID=" + first,
        "sent put MID=" + second, "sent ok MID=" + second, std::string("causal path to client_redirect"),
        std::string("causal path to client_ok")}) {
    const auto next = explained.find(part, at);
    REQUIRE_MESSAGE(next != explained.npos, part);
    at = next;
  }
  CHECK(explained.find("never answered") == explained.npos);
}

TEST_CASE("trace: truncated files are read partially, and invalid input prints a one-line error") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  const auto text = file_contents(dir / "a.jsonl");
  dir.write("truncated.jsonl", text.substr(0, text.size() / 2));
  const auto checked = run_process(dir, {TROUPE_CHECK, "trace", "truncated.jsonl"});
  CHECK(checked.status == 2);
  CHECK(checked.out.find("is truncated: ignoring the rest of the file") != checked.out.npos);
  const auto shown = run_process(dir, {TROUPE_TRACE, "show", "truncated.jsonl"});
  CHECK(shown.status == 0);
  CHECK(shown.err.find("is truncated: ignoring the rest of the file") != shown.err.npos);

  const auto diff = run_process(dir, {TROUPE_TRACE, "diff", "a.jsonl", "truncated.jsonl"});
  CHECK(diff.status == 1);
  CHECK(diff.out.ends_with("B:  (truncated line)\n"));

  dir.write("other", "no trace\n");
  dir.write("empty", "");
  for (const auto& args :
       std::vector<std::vector<std::string>>{{TROUPE_CHECK, "trace", "other"},
                                             {TROUPE_CHECK, "trace", "missing"},
                                             {TROUPE_CHECK, "trace", "."},
                                             {TROUPE_CHECK, "trace", "empty"},
                                             {TROUPE_TRACE, "show", "empty"},
                                             {TROUPE_TRACE, "show", "--follow", "other"},
                                             {TROUPE_TRACE, "show", "--follow", "missing"},
                                             {TROUPE_TRACE, "show", "--follow", "."},
                                             {TROUPE_TRACE, "show", "--follow", "-"},
                                             {TROUPE_TRACE, "show", "other"},
                                             {TROUPE_TRACE, "stats", "missing"},
                                             {TROUPE_TRACE, "diff", "a.jsonl", "."},
                                             {TROUPE_TRACE, "show", "--from", "x", "a.jsonl"},
                                             {TROUPE_TRACE, "show", "--from", "5", "--until", "2", "a.jsonl"},
                                             {TROUPE_TRACE, "show", "--actor", "foo", "a.jsonl"},
                                             {TROUPE_TRACE, "show", "--term", "x", "a.jsonl"},
                                             {TROUPE_TRACE, "show", "--replica", "zz", "a.jsonl"},
                                             {TROUPE_TRACE, "bogus", "a.jsonl"},
                                             {TROUPE_SIM, "all", "--trace", "x"},
                                             {TROUPE_SIM, "simple-1", "--trace", "no/such"},
                                             {TROUPE_SIM, "--real", "simple-1", "--html", "no/such"}}) {
    const auto rejected = run_process(dir, args);
    CAPTURE(args[0]);
    CAPTURE(args[1]);
    CHECK(rejected.status == (args[0] == TROUPE_CHECK ? 3 : 2));
    CHECK(std::count(rejected.err.begin(), rejected.err.end(), '\n') == 1);
    CHECK(rejected.err.size() < 200);
  }
  const auto by_name = run_process(dir, {TROUPE_TRACE, "show", "--follow", "--replica", "a", "a.jsonl"});
  CHECK(by_name.status == 2);
  CHECK(by_name.err.find("--follow does not know the names of members") != std::string::npos);
}

/// The encoded size of the trace in an HTML report, or 0 if it has none.
static std::size_t embedded_trace_size(const std::string& page) {
  const auto begin = page.find("<script type=\"text/plain\" id=\"trace\">");
  return begin == page.npos ? 0 : page.find("</script>", begin) - begin;
}

TEST_CASE("trace: the report of a real run covers all processes and leaves no temporary files") {
  const temp_directory dir;
  dir.write(
      "short.json",
      R"({"lifetime": 1, "replicas": 3, "requests": 20, "mix": 0.5, "start_wait": 1.5, "end_wait": 1})");
  // The grade depends on timing, so accept both pass and fail.
  CHECK(run_process(dir, {"/usr/bin/env", "TMPDIR=" + dir / ".", TROUPE_SIM, "--real", "short.json", "--html",
                          "run.html"})
            .status < 2);
  CHECK(embedded_trace_size(file_contents(dir / "run.html")) > 1'000);
  for (const auto& entry : std::filesystem::directory_iterator(dir / "."))
    CHECK_MESSAGE(!entry.path().filename().string().starts_with("troupe-sim-"), entry.path());

  CHECK(run_process(dir, {TROUPE_SIM, "--real", "short.json", "--html", "both.html", "--trace", "t"}).status <
        2);
  REQUIRE(run_process(dir, {TROUPE_TRACE, "html", "t", "t.0000", "t.0001", "t.0002", "-o", "later.html"})
              .status == 0);
  // Only the simulator knows the grades, which are in the block before the records.
  const auto records_of = [&](const char* name) {
    const auto page = file_contents(dir / name);
    return page.substr(page.find(R"(id="contents-0")"));
  };
  CHECK((records_of("both.html") == records_of("later.html")));
}

TEST_CASE("trace: a chaos run can write an HTML report") {
  const temp_directory dir;
  const std::vector<std::string> chaos{TROUPE_SIM, "chaos", "--seed", "3", "--runs", "1", "--for", "3"};
  const auto run_with = [&](const std::vector<std::string>& extra_args) {
    auto args = chaos;
    args.insert(args.end(), extra_args.begin(), extra_args.end());
    return run_process(dir, args);
  };
  CHECK(run_with({"--html", "both.html", "--trace", "both.jsonl"}).status == 0);
  CHECK(run_with({"--trace", "only.jsonl"}).status == 0);
  CHECK(run_with({"--html", "only.html"}).status == 0);
  const bool same_trace = file_contents(dir / "both.jsonl") == file_contents(dir / "only.jsonl");
  CHECK(same_trace);
  REQUIRE(run_process(dir, {TROUPE_TRACE, "html", "both.jsonl", "-o", "later.html"}).status == 0);
  const bool same_page = file_contents(dir / "later.html") == file_contents(dir / "both.html");
  CHECK(same_page);
  CHECK(embedded_trace_size(file_contents(dir / "only.html")) > 10'000);
}

TEST_CASE("trace: the files of real replicas merge into one timeline") {
  const temp_directory dir;
  dir.write("short.json",
            R"({"lifetime": 3, "replicas": 3, "requests": 60, "mix": 0.5, "start_wait": 1.5, "end_wait": 2,
              "events": [{"type": "kill_leader", "time": 2}],
              "tests": {"maximum_get_generation_fail_fraction": 1}})");
  const auto run = run_process(
      dir, {TROUPE_SIM, "--real", "--replica", TROUPE_REPLICA, "short.json", "--trace", "t.jsonl"});
  CAPTURE(run.out);
  CAPTURE(run.err);
  REQUIRE(run.status != 2);
  const std::vector<std::string> files{"t.jsonl", "t.jsonl.0000", "t.jsonl.0001", "t.jsonl.0002"};
  auto args = std::vector<std::string>{TROUPE_CHECK, "trace"};
  args.insert(args.end(), files.begin(), files.end());
  const auto checked = run_process(dir, args);
  CAPTURE(checked.out);
  CHECK(checked.status == 0);
  // The third replica's replies are missing.
  const auto partial = run_process(dir, {TROUPE_CHECK, "trace", "t.jsonl.0000", "t.jsonl.0001"});
  CHECK(partial.status == 2);
  CHECK(partial.out.ends_with("linearizability: unknown: missing traces of 0002\n"));
  const auto exported = run_process(dir, {TROUPE_TRACE, "export", "--to", "history", "t.jsonl.0001"});
  CHECK(exported.status == 2);
  CHECK(exported.err.find("incomplete: missing traces of 0000, 0002") != exported.err.npos);
  dir.write("again.jsonl", file_contents(dir / "t.jsonl"));
  const auto mixed = run_process(dir, {TROUPE_CHECK, "trace", "t.jsonl", "t.jsonl.0000", "again.jsonl"});
  CHECK(mixed.status == 3);
  CHECK(mixed.err ==
        "troupe-check: again.jsonl: is from a different run than t.jsonl: both are simulator traces\n");
  const auto key = member(line_with(file_contents(dir / "t.jsonl"), "\"type\":\"put\""), "key");
  args = {TROUPE_TRACE, "show", "--whole", "--key", key};
  args.insert(args.end(), files.begin(), files.end());
  const auto filtered = run_process(dir, args).out;
  CHECK(filtered.find("command=[SET, " + key) != filtered.npos);
  CHECK(filtered.find("sent put") != filtered.npos); // from the first file
  const auto mid = member(line_with(file_contents(dir / "t.jsonl"), "\"type\":\"ok\""), "MID");
  args = {TROUPE_TRACE, "explain", "--verbose", mid};
  args.insert(args.end(), files.begin(), files.end());
  const auto explained = run_process(dir, args);
  CHECK(explained.status == 0);
  CHECK(explained.out.find("send_reply") != explained.out.npos);
  args = {TROUPE_TRACE, "stats", "--json"};
  args.insert(args.end(), files.begin(), files.end());
  rapidjson::Document document;
  document.Parse(run_process(dir, args).out.c_str());
  REQUIRE(!document.HasParseError());
  // The killed leader records no role change. Times are relative to the start of the run.
  REQUIRE(document["leaders"].Size() >= 2);
  const auto& killed = document["leaders"][0];
  REQUIRE(killed.HasMember("to"));
  CHECK(killed["from"].GetInt64() > 0);
  CHECK(killed["from"].GetInt64() < killed["to"].GetInt64());
  CHECK(killed["to"].GetInt64() < 5'000'000'000);
}

TEST_CASE("trace: a run removes only the stale replica traces of an earlier run") {
  const temp_directory dir;
  dir.write("t.jsonl.0003", "{\"event\":\"header\",\"format\":4}\n");
  dir.write("t.jsonl.0004", "");
  for (const auto* other : {"t.jsonl.0005", "t.jsonl.12", "t.jsonl.copy", "u.jsonl.0003"})
    dir.write(other, "unrelated\n");
  // Without a simulator's trace, they are from a course's simulator.
  CHECK(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "t.jsonl"}).status == 0);
  CHECK(contains(run_process(dir, {TROUPE_SIM, "simple-1", "--real", "--trace", "t.jsonl"}).err,
                 "t.jsonl.0003: is the trace of another run"));
  CHECK(contains(run_process(dir, {TROUPE_CHECK, "trace", "t.jsonl"}).err, "and not t.jsonl.*"));
  dir.write("t.jsonl", R"({"event":"header","mode":"real"})");
  CHECK(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "t.jsonl"}).status == 0);
  CHECK_FALSE(std::filesystem::exists(dir / "t.jsonl.0003"));
  CHECK_FALSE(std::filesystem::exists(dir / "t.jsonl.0004"));
  for (const auto* other : {"t.jsonl.0005", "t.jsonl.12", "t.jsonl.copy", "u.jsonl.0003"})
    CHECK(file_contents(dir / other) == "unrelated\n");
}

TEST_CASE("trace: network events are recorded for third-party replicas") {
  const temp_directory dir;
  dir.write("short.json",
            R"({"lifetime": 3, "replicas": 3, "requests": 60, "mix": 0.5, "start_wait": 1, "end_wait": 1,
              "tests": {"maximum_get_generation_fail_fraction": 1}})");
  const auto run = run_process(dir, {TROUPE_SIM, "--real", "--replica", faulty_replica(dir, "none"),
                                     "short.json", "--trace", "t.jsonl"});
  CAPTURE(run.out);
  CAPTURE(run.err);
  CHECK(run.status == 0); // the replica accepts only the course's arguments
  CHECK(file_contents(dir / "t.jsonl.0000").empty());
  const auto stats = run_process(dir, {TROUPE_TRACE, "stats", "t.jsonl"});
  CHECK(stats.status == 0);
  CHECK(stats.out.find("C000->") != stats.out.npos);
  CHECK(stats.out.find("ok sent") != stats.out.npos);
  const auto key = member(line_with(file_contents(dir / "t.jsonl"), "\"type\":\"put\""), "key");
  const auto filtered = run_process(dir, {TROUPE_TRACE, "show", "--key", key, "t.jsonl"});
  CHECK(filtered.out.find(" key=" + key) != filtered.out.npos);
  CHECK(filtered.out.find("sent ok leader=") != filtered.out.npos);
  const auto answered = member(line_with(file_contents(dir / "t.jsonl"), "\"type\":\"ok\""), "MID");
  const auto explained = run_process(dir, {TROUPE_TRACE, "explain", answered, "t.jsonl"});
  CHECK(explained.status == 0);
  CHECK(explained.out.find("never answered") == explained.out.npos);
}

TEST_CASE("trace: show --follow prints new records until the end record") {
  const temp_directory dir;
  REQUIRE(run_process(dir, {TROUPE_SIM, "simple-1", "--seed", "7", "--trace", "a.jsonl"}).status == 0);
  std::istringstream whole(file_contents(dir / "a.jsonl"));
  std::vector<std::string> lines;
  for (std::string line; std::getline(whole, line);)
    lines.push_back(line + "\n");
  REQUIRE(lines.size() > 100);
  REQUIRE(lines.back().find("\"end\"") != std::string::npos);
  std::ofstream growing(dir / "growing.jsonl", std::ios::binary);
  growing << lines[0] << lines[1] << std::flush;
  process follower({TROUPE_TRACE, "show", "--follow", "growing.jsonl"}, dir.path());
  const auto shown = [&] { // the lines of a record's decisions are indented
    std::istringstream out(follower.out());
    std::size_t records = 0;
    for (std::string line; std::getline(out, line);)
      records += line.starts_with(' ') ? 0U : 1U;
    return records;
  };
  CHECK(eventually([&] { return shown() == 1; })); // without the header
  // A partial line is not printed until it is complete.
  const auto half = lines[2].size() / 2;
  growing << lines[2].substr(0, half) << std::flush;
  growing << lines[2].substr(half) << lines[3] << lines[4].substr(0, half) << std::flush;
  CHECK(eventually([&] { return shown() == 3; }));
  CHECK_FALSE(follower.has_exited());
  growing << lines[4].substr(half) << std::flush;
  CHECK(eventually([&] { return shown() == 4; }));
  for (std::size_t i = 5; i + 1 < lines.size(); ++i)
    growing << lines[i];
  growing << std::flush;
  CHECK(eventually([&] { return shown() == lines.size() - 2; }));
  CHECK_FALSE(follower.has_exited());
  growing << lines.back() << std::flush;
  REQUIRE(eventually([&] { return follower.has_exited(); }));
  CHECK(follower.wait() == 0);
  CHECK(follower.err().empty());
  const auto all = run_process(dir, {TROUPE_TRACE, "show", "a.jsonl"}).out;
  const bool same = follower.out() == all.substr(all.find('\n') + 1); // skip the file summary line
  CHECK(same);
}

TEST_CASE("trace: show --follow exits when its output pipe closes, even on an idle file") {
  const temp_directory dir;
  REQUIRE(run_process(
              dir, {"/bin/sh", "-c", "'" TROUPE_SIM "' simple-1 --seed 7 --trace a && head -n 2 a > growing"})
              .status == 0);
  process pipeline({"/bin/sh", "-c", "'" TROUPE_TRACE "' show --follow growing | head -n 1"}, dir.path());
  const bool exited = eventually([&] { return pipeline.has_exited(); });
  CHECK(exited);
  if (!exited) // an invalid line makes it exit
    std::ofstream(dir / "growing", std::ios::app) << "x\n";
  CHECK(pipeline.wait() == 0);
}

TEST_CASE("trace: closed standard descriptors do not corrupt the trace file") {
  const temp_directory dir;
  for (const std::string closed : {"0<&- 2>/dev/null", "1>&- 2>&-", "0<&- 1>&- 2>&-"}) {
    CAPTURE(closed);
    const auto result = run_process(
        dir, {"/bin/sh", "-c",
              // Avoid timeout(1): it also sends SIGCONT, which cancels the stop that
              // LeakSanitizer waits for at exit.
              "rm -f t; '" TROUPE_REPLICA "' --trace t --data d 9 0000 0001 " + closed +
                  // The trace starts before the replica catches SIGTERM, which is bit 0x4000.
                  " & n=0; until { [ -s t ] && grep -q '^SigCgt.*[4-7c-f]...$' /proc/$!/status; } || "
                  "[ $((n += 1)) -gt 300 ]; do sleep 0.1; done; "
                  "kill -TERM $!; wait $! && '" TROUPE_TRACE "' stats t"});
    CHECK(result.status == 0);
    CHECK(result.err == "troupe-trace: there is no file of 0001, so its state and its replies are missing\n");
  }
}

TEST_CASE("trace: a replica dumps its ring buffer on SIGUSR1") {
  const temp_directory dir;
  simulator sim(dir, {"--real", "--replica", TROUPE_REPLICA, "simple-1", "--verbose"});
  const auto output = [&] { return sim.out() + sim.err(); };
  sim.await_output("leader is ");
  // The replicas are the simulator's children.
  std::istringstream children(
      file_contents("/proc/" + std::to_string(sim.id()) + "/task/" + std::to_string(sim.id()) + "/children"));
  std::vector<pid_t> replicas;
  for (pid_t child = 0; children >> child;)
    if (file_contents("/proc/" + std::to_string(child) + "/comm").starts_with("troupe-replica"))
      replicas.push_back(child);
  REQUIRE(!replicas.empty());
  ::kill(replicas.front(), SIGUSR1);
  const std::string prefix = "trace buffer dumped to ";
  const auto path = [&] {
    const auto text = output();
    const auto at = text.find(prefix);
    const auto end = at == text.npos ? at : text.find('\n', at);
    return end == text.npos ? "" : text.substr(at + prefix.size(), end - at - prefix.size());
  };
  CHECK(eventually([&] { return !path().empty(); }));
  sim.signal(SIGTERM);
  sim.wait();
  REQUIRE(!path().empty());
  const auto shown = run_process(dir, {TROUPE_TRACE, "show", "--changes", path()});
  CHECK(shown.status == 0);
  CHECK(shown.out.find("role=") != shown.out.npos);
  ::unlink(path().c_str());
}

} // namespace troupe::test::app_trace_test
