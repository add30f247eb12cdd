// Validates the history export for troupe-check.

#include "test/app/trace/export_support.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/read.hpp"
#include "testkit/check/history/witness.hpp"
#include "testkit/check/trace/client_history.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::history_export_test {

namespace {

std::string router_line(int id, const std::string& type, const std::string& content) {
  return fmt::format(
      R"({{"event":"message","id":{0},"replica":"0000","from":"x","to":"router","sent":{0},"begin":{0},"end":{0},"type":"{1}","content":{2}}})"
      "\n",
      id, type, content);
}

std::string request_line(int id, const std::string& command_name, const std::string& key,
                         const std::string& value) {
  return router_line(id, "client_request",
                     fmt::format(R"({{"id":{{"client":"C000","MID":"{}"}},"command":["{}","{}"{}]}})", id,
                                 command_name, key, value.empty() ? "" : fmt::format(",\"{}\"", value)));
}

std::string reply_line(int id, int request, const std::string& value) {
  return router_line(
      id, "send_reply",
      fmt::format(R"({{"reply":{{"type":"client_ok","id":{{"client":"C000","MID":"{}"}},"result":"{}"}}}})",
                  request, value));
}

} // namespace

TEST_CASE("history: a wrong reply in a trace makes its history non-linearizable") {
  const auto& run = traced_runs().front();
  auto text = run.text;
  // Make the last get return a value that was never written.
  const std::string before = R"("result":")";
  auto value = text.size();
  do { // the reply to a put is empty
    value = text.rfind(before, value - 1);
    REQUIRE(value != text.npos);
  } while (text[value + before.size()] == '"');
  value += before.size();
  text.replace(value, text.find('"', value) - value, "never written");
  const auto timeline = timeline_of(text);
  const auto operations = history::read(export_as(target::history, timeline).text);
  CHECK(history::check(operations).verdict == history::verdict::not_linearizable);
}

TEST_CASE("history: the export round-trips through the checker's reader") {
  for (const auto& run : traced_runs()) {
    CAPTURE(run.name);
    auto read = history::read(export_as(target::history, run.timeline).text, history::format::troupe);
    const auto observed = trace::history_of(run.timeline).operations;
    REQUIRE(read.size() == observed.size());
    for (std::size_t i = 0; i < observed.size(); ++i) {
      CHECK(read[i].line == i + 1);
      CHECK(read[i].client == observed[i].client);
      CHECK(read[i].id == observed[i].id);
      CHECK(read[i].kind == observed[i].kind);
      CHECK(read[i].key == observed[i].key);
      CHECK(read[i].call_time == observed[i].call_time);
      CHECK(read[i].completion == observed[i].completion);
      if (observed[i].completion != history::completion::unknown)
        CHECK(read[i].return_time == observed[i].return_time);
    }
    CHECK_FALSE(history::find_order_violation(read, trace::history_of(run.timeline).writes_in_log));
  }
  const auto read = history::read(export_as(target::history, traced_runs().front().timeline).text);
  CHECK(history::check(read).verdict == history::verdict::linearizable);
}

TEST_CASE("export: a history with unsupported commands is rejected with the command name") {
  const auto timeline =
      timeline_of("{\"event\":\"header\",\"format\":4}\n" + request_line(1, "SET", "k", "v") +
                  reply_line(2, 1, "") + request_line(3, "INCR", "n", ""));
  CHECK_THROWS_WITH_AS(export_as(target::history, timeline),
                       "histories support only single-key GET, SET, APPEND and DEL, but the trace contains "
                       "INCR; use troupe-check trace instead, or for a server troupe-server-tools trace",
                       trace::export_error);
  CHECK(parse_json(export_as(target::perfetto, timeline).text)["traceEvents"].IsArray());
}

TEST_CASE("export: a trace without clients has no history") {
  const auto empty_trace = timeline_of(
      "{\"event\":\"header\",\"format\":4}\n{\"event\":\"end\",\"id\":1,\"at\":5,\"text\":\"\"}\n");
  CHECK_THROWS_AS(export_as(target::history, empty_trace), trace::export_error);
  CHECK(parse_json(export_as(target::perfetto, empty_trace).text)["traceEvents"].IsArray());
}

} // namespace troupe::test::history_export_test
