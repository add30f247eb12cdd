// Validates the schema and linearization of the Porcupine export, and the history export for troupe-check.

#include "test/app/trace/export_support.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/linearization.hpp"
#include "testkit/check/history/read.hpp"
#include "testkit/check/history/witness.hpp"
#include "testkit/check/trace/client_history.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <map>
#include <set>

using namespace troupe;
using namespace troupe::test;

namespace {

using json_value = rapidjson::Value;
using history::operation_kind;

const json_value& member(const json_value& object, const char* name) {
  REQUIRE_MESSAGE((object.IsObject() && object.HasMember(name)), name);
  return object[name];
}

std::string text(const json_value& object, const char* name) {
  const auto& item = member(object, name);
  REQUIRE_MESSAGE(item.IsString(), name);
  return {item.GetString(), item.GetStringLength()};
}

std::int64_t number_of(const json_value& object, const char* name) {
  const auto& item = member(object, name);
  REQUIRE_MESSAGE(item.IsInt64(), name);
  return item.GetInt64();
}

void check_members(const json_value& object, const std::set<std::string>& names) {
  std::set<std::string> found;
  for (const auto& item : object.GetObject())
    found.insert(item.name.GetString());
  CHECK(found == names);
}

void check_annotation(const json_value& annotation) {
  check_members(annotation, {"ClientId", "Tag", "Start", "End", "OriginalStart", "OriginalEnd", "Description",
                             "Details", "Annotation", "TextColor", "BackgroundColor"});
  CHECK(!text(annotation, "Tag").empty());
  CHECK(number_of(annotation, "Start") <= number_of(annotation, "End"));
  CHECK(!text(annotation, "Description").empty());
  text(annotation, "Details");
  CHECK(member(annotation, "Annotation").IsTrue());
  CHECK(text(annotation, "TextColor").empty());
  CHECK(text(annotation, "BackgroundColor").empty());
}

void check_operation(const json_value& op) {
  check_members(op, {"ClientId", "Start", "End", "OriginalStart", "OriginalEnd", "Description", "Metadata"});
  CHECK(number_of(op, "ClientId") >= 0);
  CHECK(number_of(op, "Start") <= number_of(op, "End"));
  CHECK(!text(op, "OriginalStart").empty());
  CHECK(!text(op, "OriginalEnd").empty());
  CHECK(!text(op, "Description").empty());
  CHECK(!text(op, "Metadata").empty());
}

/// A linearization lists unique history indexes. `Largest` maps each to a linearization that contains it.
void check_orders(const json_value& partition) {
  const auto count = member(partition, "History").Size();
  const auto& orders = member(partition, "PartialLinearizations");
  REQUIRE(orders.IsArray());
  std::map<std::string, std::set<rapidjson::SizeType>> orders_by_index;
  for (rapidjson::SizeType i = 0; i < orders.Size(); ++i) {
    CHECK(!orders[i].Empty()); // the visualizer reads the last element
    std::set<std::int64_t> seen;
    for (const auto& step : orders[i].GetArray()) {
      check_members(step, {"Index", "StateDescription"});
      const auto index = number_of(step, "Index");
      CHECK(index >= 0);
      CHECK(index < count);
      CHECK(seen.insert(index).second);
      orders_by_index[std::to_string(index)].insert(i);
      text(step, "StateDescription");
    }
  }
  const auto& largest = member(partition, "Largest");
  REQUIRE(largest.IsObject());
  CHECK(largest.MemberCount() == orders_by_index.size());
  for (const auto& item : largest.GetObject())
    CHECK(orders_by_index[item.name.GetString()].contains(item.value.GetUint()));
}

/// Operations in the same row must not overlap.
void check_rows(const json_value& partitions) {
  std::map<std::int64_t, std::vector<std::pair<std::int64_t, std::int64_t>>> rows;
  for (const auto& partition : partitions.GetArray())
    for (const auto& op : partition["History"].GetArray())
      rows[number_of(op, "ClientId")].emplace_back(number_of(op, "Start"), number_of(op, "End"));
  for (auto& [row, times] : rows) {
    std::sort(times.begin(), times.end());
    for (std::size_t i = 1; i < times.size(); ++i)
      CHECK(times[i].first > times[i - 1].second);
  }
  CHECK(rows.rbegin()->first + 1 == static_cast<std::int64_t>(rows.size()));
}

void check_schema(const rapidjson::Document& document) {
  check_members(document, {"Partitions", "Annotations"});
  for (const auto& annotation : member(document, "Annotations").GetArray())
    check_annotation(annotation);
  for (const auto& partition : member(document, "Partitions").GetArray()) {
    check_members(partition, {"History", "PartialLinearizations", "Largest"});
    for (const auto& op : member(partition, "History").GetArray())
      check_operation(op);
    check_orders(partition);
  }
  check_rows(member(document, "Partitions"));
}

/// A reference model of a single key.
struct key_model {
  std::string value;
  /// Returns false if the recorded reply differs from the model's.
  bool apply(const history::operation& op) {
    const bool answered = op.completion == history::completion::ok;
    if (op.kind == operation_kind::get)
      return !answered || op.result.value_or("") == value;
    if (op.kind == operation_kind::cas) {
      const bool applies = value == op.expected;
      if (answered && applies != op.applied)
        return false;
      if (applies)
        value = op.value;
      return true;
    }
    if (answered && !op.applied)
      return true;
    value = op.kind == operation_kind::append ? value + op.value
            : op.kind == operation_kind::put  ? op.value
                                              : "";
    return true;
  }
};

/// The linearizations must cover all operations, respect real-time order and reproduce the replies.
void check_linearization(const rapidjson::Document& document, const history::operations& observed) {
  std::map<std::string, const history::operation*> by_name;
  for (const auto& op : observed)
    by_name[op.client + " " + op.id] = &op;
  std::size_t count = 0;
  for (const auto& partition : document["Partitions"].GetArray()) {
    const auto& operations = partition["History"];
    count += operations.Size();
    REQUIRE(partition["PartialLinearizations"].Size() == 1);
    const auto& order = partition["PartialLinearizations"][0];
    CHECK(order.Size() == operations.Size());
    key_model key;
    std::int64_t latest_call = -1;
    for (const auto& step : order.GetArray()) {
      const auto& op = operations[step["Index"].GetUint()];
      CHECK(number_of(op, "End") >= latest_call);
      latest_call = std::max(latest_call, number_of(op, "Start"));
      REQUIRE(by_name.contains(text(op, "Metadata")));
      const auto& original = *by_name[text(op, "Metadata")];
      CHECK(text(op, "Description").starts_with(to_string(original.kind)));
      CHECK(text(op, "OriginalStart") == std::to_string(original.call_time));
      CHECK(key.apply(original));
      if (key.value.size() < 30)
        CHECK(text(step, "StateDescription") == "\"" + key.value + "\"");
    }
  }
  CHECK(count == observed.size());
}

std::string message(int id, const std::string& type, const std::string& content) {
  return fmt::format(
      R"({{"event":"message","id":{0},"replica":"0000","from":"x","to":"router","sent":{0},"begin":{0},"end":{0},"type":"{1}","content":{2}}})"
      "\n",
      id, type, content);
}

std::string request_line(int id, const std::string& command_name, const std::string& key,
                         const std::string& value) {
  return message(id, "client_request",
                 fmt::format(R"({{"id":{{"client":"C000","MID":"{}"}},"command":["{}","{}"{}]}})", id,
                             command_name, key, value.empty() ? "" : fmt::format(",\"{}\"", value)));
}

std::string reply_line(int id, int request, const std::string& value) {
  return message(
      id, "send_reply",
      fmt::format(R"({{"reply":{{"type":"client_ok","id":{{"client":"C000","MID":"{}"}},"result":"{}"}}}})",
                  request, value));
}

} // namespace

TEST_CASE("porcupine: the export matches the schema and contains a valid linearization") {
  for (const auto& run : traced_runs()) {
    CAPTURE(run.name);
    const auto out = export_as(target::porcupine, run.timeline).text;
    const auto document = parse_json(out);
    check_schema(document);
    check_linearization(document, trace::history_of(run.timeline).operations);
    for (const auto ch : {'<', '>', '&'}) // the output is embedded in HTML
      CHECK(out.find(ch) == out.npos);
  }
}

TEST_CASE("porcupine: annotates crashes and leaders, and preserves the order of calls") {
  const auto document = parse_json(export_as(target::porcupine, traced_runs().front().timeline).text);
  int crashes = 0;
  bool has_leader = false;
  for (const auto& annotation : document["Annotations"].GetArray()) {
    crashes +=
        text(annotation, "Tag").starts_with("replica ") && text(annotation, "Description") == "crash" ? 1 : 0;
    has_leader = has_leader || text(annotation, "Description").find("became leader") != std::string::npos;
  }
  CHECK(has_leader);
  CHECK(crashes == 2);
  // Ranked timestamps preserve the original order.
  std::map<std::int64_t, std::int64_t> times;
  for (const auto& partition : document["Partitions"].GetArray())
    for (const auto& op : partition["History"].GetArray())
      times[std::stoll(text(op, "OriginalStart"))] = number_of(op, "Start");
  std::int64_t before = -1;
  for (const auto& [original, rank] : times) {
    CHECK(rank > before);
    CHECK(rank % 100 == 0);
    before = rank;
  }
}

TEST_CASE("porcupine: a non-linearizable history gets a partial linearization") {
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
  const auto document = parse_json(export_as(target::porcupine, timeline).text);
  check_schema(document);
  std::size_t missing = 0;
  for (const auto& partition : document["Partitions"].GetArray())
    if (partition["PartialLinearizations"].Empty() ||
        partition["PartialLinearizations"][0].Size() < partition["History"].Size())
      ++missing;
  CHECK(missing == 1);
  const auto operations = history::read(export_as(target::history, timeline).text);
  CHECK(history::check(operations).verdict == history::verdict::not_linearizable);
}

TEST_CASE("porcupine: escapes client data and omits empty linearizations") {
  const std::string markup = "</script><b>&amp;";
  const auto out = export_as(target::porcupine,
                             timeline_of("{\"event\":\"header\",\"format\":4}\n" +
                                         request_line(1, "SET", markup, markup) + reply_line(2, 1, markup) +
                                         request_line(3, "GET", "k", "") + reply_line(4, 3, "never written")))
                       .text;
  CHECK(out.find('<') == out.npos);
  const auto document = parse_json(out);
  check_schema(document);
  const auto& partitions = document["Partitions"];
  REQUIRE(partitions.Size() == 2);
  CHECK(text(partitions[0]["History"][0], "Description") == "put \"" + markup + "\" \"" + markup + "\"");
  CHECK(text(partitions[0]["PartialLinearizations"][0][0], "StateDescription") ==
        "\"&lt;/script&gt;&lt;b&gt;&amp;amp;\"");
  CHECK(partitions[1]["PartialLinearizations"].Empty());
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
  for (const auto to : {target::history, target::porcupine})
    CHECK_THROWS_WITH_AS(export_as(to, timeline),
                         "histories support only single-key GET, SET, APPEND and DEL, but the trace contains "
                         "INCR; use troupe-check trace instead",
                         trace::export_error);
  CHECK(parse_json(export_as(target::perfetto, timeline).text)["traceEvents"].IsArray());
}

TEST_CASE("export: a trace without clients has no history") {
  const auto empty_trace = timeline_of(
      "{\"event\":\"header\",\"format\":4}\n{\"event\":\"end\",\"id\":1,\"at\":5,\"text\":\"\"}\n");
  CHECK_THROWS_AS(export_as(target::history, empty_trace), trace::export_error);
  CHECK_THROWS_AS(export_as(target::porcupine, empty_trace), trace::export_error);
  CHECK(parse_json(export_as(target::perfetto, empty_trace).text)["traceEvents"].IsArray());
}
