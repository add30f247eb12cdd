// The tools follow a request through a user's own actors. In retry.jsonl, a gateway submits the command of
// `action r12` as M1, gets `unknown`, and submits it again as M2. Both are committed together with M3, which
// is of another client. A watcher has an awkward name and message.

#include "test/app/sim_support.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::actor_trace_test {

namespace {

const std::string retry_trace = TROUPE_TEST_DIR "/app/trace/retry.jsonl";

process_result run_tool(std::vector<std::string> arguments, const std::string& trace = retry_trace) {
  arguments.push_back(trace);
  return run_process(temp_directory(), command_line_of(TROUPE_TRACE, std::move(arguments)));
}

/// The ids of the events that the output lists, such as `10 11`.
std::string ids_in(const std::string& output) {
  std::string ids;
  std::istringstream lines(output);
  for (std::string line; std::getline(lines, line);)
    if (const auto at = line.find(" #");
        at != line.npos && line.find_first_not_of(" 0123456789.+mus") == at + 1)
      ids += (ids.empty() ? "" : " ") + line.substr(at + 2, line.find(' ', at + 1) - at - 2);
  return ids;
}

std::string shown(std::vector<std::string> filters) {
  filters.insert(filters.begin(), "show");
  return ids_in(run_tool(std::move(filters)).out);
}

/// Writes a trace with these records after the first ones of retry.jsonl, and returns its path.
std::string write_trace(const temp_directory& dir, const std::string& records) {
  const auto text = file_contents(retry_trace);
  std::ofstream(dir / "trace") << text.substr(0, text.find(R"({"event":"actor")")) << records;
  return dir / "trace";
}

std::string actor_line(int id, int cause, std::string_view kind, std::string_view replica,
                       std::string_view to) {
  return fmt::format(R"({{"event":"actor","id":{},"cause":{},"at":{},"kind":"{}","replica":"{}","to":"{}"}})"
                     "\n",
                     id, cause, id, kind, replica, to);
}

} // namespace

TEST_CASE("own actors: show prints each record as one line, before its effects") {
  const auto out = run_tool({"show"}).out;
  CHECK(contains(out, R"(0000/gateway#7 request from C003/action r12: pay{to: "ann"})"));
  CHECK(contains(out, "0000/gateway#7 response from node_handle#4 MID=M1: unknown: timed out"));
  CHECK(contains(ids_in(out), "11 12 13 14"));
  CHECK(contains(ids_in(out), "37 38"));
  CHECK(contains(run_tool({"show", "--whole"}).out, R"(</script>\x1b[2J)"));
}

TEST_CASE("own actors: the filters of show find their records") {
  CHECK(shown({"--actor", "gateway"}) == "4 11 16 17 22 32 33");
  CHECK(shown({"--actor", "gateway#7", "--from", "0.055", "--to", "0.075"}) == "17 22");
  CHECK(shown({"--actor", "action r13"}) == "21 34");
  CHECK(shown({"--actor", "APPLIER"}) == "27");
  CHECK(shown({"--replica", "C003"}) == "10 37");
  CHECK(shown({"--client", "C004"}) == "21 22 34");
  CHECK(shown({"--type", "timer"}) == "17");
  CHECK(shown({"--type", "pay", "--actor", "node_handle"}) == "12 18 23");
  CHECK(shown({"--type", "actor", "--mid", "M1"}) == "16");
  CHECK(shown({"--type", "actor", "--key", "ann"}) == "11 12 16 18 32 37");
  for (const auto* const other : {"to", "to:", "pay", "an", "out"})
    CHECK(shown({"--key", other}) == "");
  CHECK(shown({"--type", "actor", "--term", "1"}) == "");
  CHECK(shown({"--why"}) == "1 38 39");
  const auto unknown = run_tool({"show", "--actor", "gateway#8"});
  CHECK(unknown.status == 2);
  CHECK(contains(unknown.err, "applier, gateway, log_store"));
}

TEST_CASE(
    "own actors: either attempt and the violation lead to the whole path of the client, and to no other") {
  for (const auto* const id : {"M1", "M2", "violation", "38", "17", "29"}) {
    CAPTURE(id);
    const auto explained = run_tool({"explain", id});
    CHECK(explained.status == 0);
    CHECK(ids_in(explained.out.substr(explained.out.find("its path"))) ==
          "10 11 12 13 16 17 18 19 26 26 32 37 38");
    CHECK(contains(explained.out, "submitted as M2, a retry of M1"));
    CHECK(contains(explained.out,
                   "one request of action r12 (#11) has led to 2 submissions of pay{to: \"ann\"}\n"
                   "  M1  committed as entry 1, answered unknown: timed out\n"
                   "  M2  committed as entry 2, answered ok: 2\n"));
  }
  const auto other = run_tool({"explain", "M3"}).out;
  CHECK(ids_in(other) == "21 22 23 24 26 33 34");
  CHECK_FALSE(contains(other, "submissions"));
}

TEST_CASE("own actors: a violation elsewhere lists the commands that were committed twice") {
  const temp_directory dir;
  auto text = file_contents(retry_trace);
  constexpr std::string_view cause = R"("cause":37,)";
  std::ofstream(dir / "trace") << text.erase(text.find(cause), cause.size());
  CHECK(contains(run_tool({"explain", "violation"}, dir / "trace").out,
                 R"(M1 as entry 1 (unknown: timed out), and M2 as entry 2, for action r12: pay{to: "ann"})"));
}

TEST_CASE("own actors: explain --verbose follows the causes, and names what each has waited for") {
  const auto out = run_tool({"explain", "--verbose", "--event", "19"}).out;
  CHECK(ids_in(out.substr(out.find("causes of"))).starts_with("10 11 12 13 16 17 18 19"));
  CHECK(contains(out, "38.00 ms  the request M1, which has failed"));
  CHECK(contains(out, "10.00 ms  gateway#7 has waited for its timer"));
  CHECK(contains(out, "2.00 ms  a message has waited for gateway#7"));
}

TEST_CASE("own actors: they change no figure of stats, and are slices of the export") {
  const temp_directory dir;
  std::string others;
  std::istringstream lines(file_contents(retry_trace));
  for (std::string line; std::getline(lines, line);)
    others += line.starts_with(R"({"event":"actor")") ? "" : line + '\n';
  std::ofstream(dir / "trace") << others;
  CHECK(run_tool({"stats", "--json"}).out == run_tool({"stats", "--json"}, dir / "trace").out);
  const auto exported = run_tool({"export", "--to", "perfetto"}).out;
  CHECK_FALSE(rapidjson::Document().Parse(exported.c_str()).HasParseError());
  CHECK(contains(exported, R"("name":"gateway#7: request pay")"));
  const auto checked = run_process(dir, {TROUPE_CHECK, "trace", retry_trace});
  CHECK(checked.status == 1);
  CHECK(contains(checked.out, "#37 C003/action r12 response from 0000/gateway#7: 2"));
}

TEST_CASE("own actors: a client's path has all that it handles, with the causes from other paths") {
  const temp_directory dir;
  const auto trace = write_trace(
      dir, actor_line(10, 0, "start", "C001", "a") + actor_line(11, 0, "start", "C002", "b") +
               actor_line(12, 11, "request", "0000", "g") + actor_line(13, 12, "response", "C001", "a") +
               actor_line(14, 0, "response", "C001", "a"));
  CHECK(ids_in(run_tool({"explain", "14"}, trace).out) == "10 11 12 13 14");
  CHECK(ids_in(run_tool({"explain", "12"}, trace).out) == "11 12");
}

TEST_CASE("own actors: a stale read has a path, although it has no network records") {
  const temp_directory dir;
  const auto trace = write_trace(
      dir,
      actor_line(10, 0, "request", "0000", "g") + actor_line(11, 10, "request", "0000", "h") +
          R"({"event":"message","id":12,"cause":11,"replica":"0000","to":"router","sent":12,"begin":12,"end":12,)"
          R"("type":"submitted","content":{"list":[{"id":{"client":"0000","MID":"M"},"command":["get"]}]}})"
          "\n"
          R"({"event":"actor","id":13,"at":13,"kind":"response","replica":"0000","to":"g","MID":"M"})"
          "\n");
  const auto out = run_tool({"explain", "M"}, trace).out;
  CHECK(ids_in(out.substr(out.find("its path"))) == "10 11 12 13");
}

TEST_CASE("own actors: a long path is cut around the event, and a cycle of causes ends") {
  const temp_directory dir;
  std::string records;
  for (int id = 10; id < 210; ++id)
    records += actor_line(id, id == 10 ? 209 : id - 1, "timer", "0000", "poller#1");
  const auto out = run_tool({"explain", "--verbose", "110"}, write_trace(dir, records)).out;
  CHECK(contains(out, "(60 earlier steps omitted; see explain --event 70)"));
  CHECK(contains(out, "(80 later steps omitted)"));
}

} // namespace troupe::test::actor_trace_test
