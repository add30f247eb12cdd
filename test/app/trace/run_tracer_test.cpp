// What the simulator records about replicas whose protocol it does not know.

#include "test/app/trace/scripted_run.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <utility>

namespace troupe::test::run_tracer_test {

namespace {

trace::trace_record last_of(const scripted_run& run) { return run.timeline().records().back(); }
trace::value last_content(const scripted_run& run) { return trace::parse(last_of(run).content); }
std::string last_carried(const scripted_run& run) { return last_content(run)["carries"].print(); }

} // namespace

TEST_CASE("run tracer: a message has its body, leader, term and arrival") {
  scripted_run run;
  run.append(2, 7, {3});
  const auto record = last_of(run);
  CHECK(record.from == "0002");
  CHECK(record.type == "append");
  CHECK(record.end - record.begin == run.delay.count());
  const auto content = last_content(run);
  CHECK(content["leader"].text == "0002");
  CHECK(content["term"].number() == 7);
  CHECK(trace::parse(content["body"].text)["dst"].text == "0003");
}

TEST_CASE("run tracer: replicas that trace themselves get no bodies") {
  scripted_run run(false);
  run.put(0, "M1", "value1");
  const auto record = last_of(run);
  CHECK(record.content == "");
  CHECK(record.mid == "M1");
  CHECK(record.key == "k");
  CHECK(record.end > record.begin);
}

TEST_CASE("run tracer: the term is the sender's, however it is spelled or nested") {
  const std::pair<const char*, const char*> cases[] = {
      {R"("lastLogTerm":1,"prev_log_term":2,"term":3)", "3"},
      {R"("log_term":1,"cur_term":3)", "3"},
      {R"("currentTerm":3,"x":NaN)", "3"},
      {R"("term_number":"3")", "3"},
      {R"("leaderTerm":2,"TERM":3)", "3"},
      {R"("entry":{"term":1},"data":{"args":{"term":3}})", "3"},
      {R"("appendEntries":{"term":3})", "3"},
      {R"("value":"{\"entries\":[{\"term\":1}],\"term\":3}")", "3"},
      {R"("lastLogTerm":1,"entries":[{"term":1}],"e":{"key":"k","term":1},"log":{"1":{"term":1}})", ""},
      {R"("term":-1)", ""},
      {R"("term":null)", ""}};
  for (const auto& [members, term] : cases) {
    scripted_run run;
    run.send(0, 1, "x", members);
    const std::string shown = members;
    CHECK_MESSAGE(last_content(run)["term"].text == term, shown);
  }
}

TEST_CASE("run tracer: understands Maelstrom's messages") {
  scripted_run run;
  run.send_body(run.client, 1, R"("type":"cas","msg_id":12,"key":3,"from":1000001,"to":1000002)");
  CHECK(last_of(run).mid == "12");
  CHECK(last_of(run).key == "3");
  CHECK(last_content(run)["value"].text == "1000002");
  CHECK(last_content(run)["expected"].text == "1000001");
  run.send_body(1, 2, R"("type":"append","term":4,"leader_id":"n1","entries":[{"term":1,"to":1000002}])");
  CHECK(last_content(run)["leader"].text == "0001");
  CHECK(last_content(run)["term"].text == "4");
  CHECK(last_carried(run) == "[1000002]");
  run.send_body(1, run.client, R"("type":"error","msg_id":5,"in_reply_to":12,"code":22)");
  CHECK(last_of(run).mid == "12");
  CHECK(last_content(run)["error"].text == "22");
}

TEST_CASE("run tracer: a node may write whole numbers as floating-point numbers") {
  scripted_run run;
  run.send_body(1, run.client, R"("type":"read_ok","in_reply_to":12.0,"value":1.000002e6)");
  CHECK(last_of(run).mid == "12");
  CHECK(last_content(run)["value"].text == "1000002");
}

TEST_CASE("run tracer: a message carries the values that are new to its receiver") {
  scripted_run run;
  run.put(1, "M1", "value1");
  run.append(0, 1, {1}, "value11 xvalue1");
  CHECK(last_carried(run) == "[]");
  run.append(0, 1, {1}, "value1", "lost");
  CHECK(last_carried(run) == "[value1]");
  run.append(0, 1, {1}, "value1", "lost");
  CHECK(last_carried(run) == "[]");
  run.append(0, 1, {1}, std::string(5000, ' ') + "\\nvalue1"); // beyond the recorded body
  CHECK(last_carried(run) == "[value1]");
  CHECK(last_content(run)["body"].text.size() < 2100);
  run.append(0, 1, {1}, "value1");
  CHECK(last_carried(run) == "[]");

  run.note("start", 1);
  run.delay = std::chrono::seconds(1);
  run.append(0, 1, {1}, "value1");
  CHECK(last_carried(run) == "[value1]");
  run.delay = {};
  run.append(0, 1, {1}, "value1"); // overtakes the previous one
  CHECK(last_carried(run) == "[value1]");
}

TEST_CASE("run tracer: any bytes leave a readable trace") {
  const auto nested = [](std::string_view open, std::string_view close) {
    std::string before, after;
    for (int i = 0; i < 100'000; ++i) {
      before += open;
      after += close;
    }
    return R"({"type":"x","value":)" + before + "1" + after + "}";
  };
  scripted_run run;
  const std::vector<std::string> messages = {"",
                                             "\\",
                                             "[]",
                                             std::string("\0\xff\n", 3),
                                             "{\"type\":\"\xff\",\"leader\":\"\xc3\"}",
                                             R"({"type":"\ud800","body":7})",
                                             "\"type\":\"\xff\"",
                                             nested("[", "]"),
                                             nested(R"({"a":)", "}")};
  for (const auto& bytes : messages) {
    run.send_bytes(0, 1, bytes);
    run.send_bytes(0, run.client, bytes);
  }
  CHECK(run.timeline().records().size() == 5 + 2 * messages.size());
}

TEST_CASE("run tracer: a late violation is caused by the wrong reply, and is sorted into its place") {
  scripted_run run;
  run.get(0, "M1", "x");
  const auto at = run.now;
  run.reply(0, "M1"); // a duplicate
  run.tracer.record_violation(run.id(0), "wrong value: x", at, "M1");
  const auto timeline = run.timeline();
  const auto& violation = timeline.records()[timeline.records().size() - 2];
  REQUIRE(violation.event == "violation");
  CHECK(trace::parse(timeline.cause_of(violation)->content)["value"].text == "x");
}

TEST_CASE("run tracer: a flood of output keeps its first and last lines") {
  scripted_run run;
  for (int line = 1; line <= 5000; ++line)
    run.tracer.record_note("output", run.id(3), std::to_string(line), run.now);
  run.fail("died: exit status 1", "", 3);
  const auto timeline = run.timeline();
  const auto count = [&](const char* text) {
    return std::ranges::count(timeline.records(), text, &trace::trace_record::text);
  };
  CHECK(timeline.records().size() < 400);
  CHECK(count("1") == 1);
  CHECK(count("(4650 lines omitted)") == 1);
  CHECK(count("5000") == 1);
}

} // namespace troupe::test::run_tracer_test
