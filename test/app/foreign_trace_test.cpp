// troupe-check and troupe-trace on the trace of a replica that is known only by its messages.

#include "test/support/process.hpp"

#include <doctest/doctest.h>
#include <initializer_list>
#include <string>
#include <vector>

namespace troupe::test::foreign_trace_test {

namespace {

/// 0000 acknowledges a put, and 0002, which was not sent the value, is asked for it.
const std::string until_the_get =
    R"({"event":"header","format":4,"mode":"virtual","scenario":"test","replicas":3,"began":0}
{"event":"network","id":1,"at":1000,"from":"C001","to":"0000","outcome":"sent","type":"put","MID":"P","key":"k","content":{"value":"value1","body":"{\"MID\":\"P\"}"}}
{"event":"network","id":2,"at":2000,"arrival":2500,"from":"0000","to":"0001","outcome":"sent","type":"copy","content":{"leader":"0000","term":7,"carries":["value1"],"body":"{\"src\":\"0000\",\"term\":7,\"e\":[\"value1\"]}"}}
{"event":"network","id":3,"at":2000,"from":"0000","to":"0002","outcome":"lost","type":"copy","content":{"leader":"0000","term":7,"carries":["value1"],"body":"not JSON \u001b"}}
{"event":"output","id":4,"at":2500,"replica":"0001","text":"stored it"}
{"event":"network","id":5,"at":3000,"from":"0000","to":"C001","outcome":"sent","type":"ok","MID":"P","content":{"body":"{}"}}
{"event":"network","id":6,"at":4000,"from":"C001","to":"0002","outcome":"sent","type":"get","MID":"G","key":"k","content":{"body":"{}"}}
)";
const std::string violation =
    R"({"event":"violation","id":8,"cause":7,"at":5000,"replica":"0002","text":"wrong value: details"})"
    "\n";

std::string trace_with(const std::string& result, const std::string& notes = "") {
  return until_the_get +
         R"({"event":"network","id":7,"at":5000,"from":"0002","to":"C001","outcome":"sent","type":"ok","MID":"G",)" +
         R"("content":{"body":"{}","value":")" + result + "\"}}\n" + notes +
         R"({"event":"end","id":9,"at":6000})" + "\n";
}

void check_output(const process_result& result, int status, std::initializer_list<std::string> parts) {
  CAPTURE(result.out);
  CHECK(result.status == status);
  for (const auto& part : parts)
    CHECK_MESSAGE(result.out.find(part) != result.out.npos, part);
}

} // namespace

TEST_CASE("foreign trace: troupe-check checks the history, and explains a violation") {
  const temp_directory dir;
  const auto check = [&](const std::string& text) {
    dir.write("t.jsonl", text);
    return run_process(dir, {TROUPE_CHECK, "trace", "t.jsonl"});
  };
  check_output(check(trace_with("value1")), 0, {"2 client operations: linearizable"});
  check_output(check(trace_with("")), 1, {"2 client operations: not linearizable"});
  check_output(check(trace_with("", violation)), 1,
               {"wrong value: details", "had never received \"value1\""});
  check_output(check(trace_with("value1", violation)), 1, {"wrong value: details"});

  auto without_put = trace_with("value1");
  const auto second_line = without_put.find('\n') + 1;
  without_put.erase(second_line, without_put.find('\n', second_line) + 1 - second_line);
  check_output(check(without_put), 2, {"missing the start of the run"});
}

TEST_CASE("foreign trace: troupe-trace shows, explains, sums up and exports it") {
  const temp_directory dir;
  dir.write("t.jsonl", trace_with("", violation));
  const auto tool = [&](std::vector<std::string> arguments) {
    arguments.insert(arguments.begin() + (arguments[0] == "explain" ? 2 : 1), "t.jsonl");
    return run_process(dir, command_line_of(TROUPE_TRACE, arguments));
  };
  check_output(tool({"show"}), 0,
               {"sent copy term=7 leader=0000 e=[value1]", "not JSON \\x1b", "output: stored it"});
  check_output(tool({"show", "--term", "7"}), 0, {"lost copy"});
  check_output(tool({"show", "--key", "k"}), 0, {"sent put", "lost copy", "sent ok"});
  check_output(tool({"show", "--type", "output"}), 0, {"stored it"});
  CHECK(tool({"show", "--changes"}).out.find("stored it") == std::string::npos);
  check_output(tool({"explain", "P"}), 0, {"sent put", "sent copy", "lost copy", "sent ok"});
  check_output(tool({"explain", "8"}), 0, {"had never received"});
  check_output(tool({"stats"}), 0, {"term 7    0000 is leader", "latency of answered requests"});
  check_output(tool({"export", "--to", "perfetto"}), 0, {R"("dur":0.499)", R"("cat":"output")"});
  check_output(tool({"export", "--to", "history", "-o", "h.jsonl"}), 0, {});
  check_output(run_process(dir, {TROUPE_CHECK, "history", "h.jsonl"}), 1, {"not linearizable"});
}

} // namespace troupe::test::foreign_trace_test
