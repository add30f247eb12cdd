#include "app/trace/export/reorder_buffer.hpp"
#include "test/app/trace/export_support.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <set>

namespace troupe::test::reorder_buffer_test {

namespace {

trace::trace_record make_record(std::uint64_t id, std::int64_t at, std::uint64_t cause = 0) {
  trace::trace_record record;
  record.kind = trace::event_kind::network;
  record.event = record.keep("network");
  record.id = id;
  record.sent = record.begin = record.end = at;
  record.cause = cause;
  return record;
}

std::vector<std::uint64_t> reorder(const std::vector<trace::trace_record>& records,
                                   std::size_t window = trace::reorder_buffer::default_window) {
  std::vector<std::uint64_t> ids;
  trace::reorder_buffer buffer([&](const trace::trace_record& record) { ids.push_back(record.id); }, window);
  for (const auto& record : records)
    buffer.add(record);
  buffer.finish();
  return ids;
}

using ids = std::vector<std::uint64_t>;

} // namespace

TEST_CASE("reorder_buffer: sorts by time, then by id") {
  CHECK(reorder({make_record(3, 30), make_record(2, 10), make_record(1, 10), make_record(4, 20)}) ==
        ids{1, 2, 4, 3});
}

TEST_CASE("reorder_buffer: emits causes before effects despite clock skew") {
  // 2 caused 1, and 1 caused 3, but the clock of the process with 1 and 3 lags.
  CHECK(reorder({make_record(1, 10, 2), make_record(3, 11, 1), make_record(2, 40), make_record(4, 30)}) ==
        ids{4, 2, 1, 3});
}

TEST_CASE("reorder_buffer: tolerates missing causes and cycles") {
  CHECK(reorder({make_record(1, 10, 77), make_record(2, 20, 2)}) == ids{1, 2});
  CHECK(reorder({make_record(1, 10, 2), make_record(2, 20, 1)}).size() == 2);
}

TEST_CASE("reorder_buffer: emits a record when the window is full") {
  CHECK(reorder({make_record(1, 30), make_record(2, 20), make_record(3, 10)}, 1) == ids{2, 3, 1});
}

TEST_CASE("reorder_buffer: restores the causal order of a shuffled trace") {
  for (const auto& run : traced_runs()) {
    CAPTURE(run.name);
    std::vector<trace::trace_record> records = run.timeline.records();
    for (std::size_t i = 0; i + 64 <= records.size(); i += 64)
      std::reverse(records.begin() + static_cast<std::ptrdiff_t>(i),
                   records.begin() + static_cast<std::ptrdiff_t>(i + 64));
    std::set<std::uint64_t> seen;
    trace::reorder_buffer buffer([&](const trace::trace_record& record) {
      CHECK((record.cause == 0 || seen.contains(record.cause)));
      seen.insert(record.id);
    });
    for (auto& record : records)
      buffer.add(std::move(record));
    buffer.finish();
  }
}

TEST_CASE("export: extreme timestamps and special characters produce valid output") {
  std::string text = "{\"event\":\"header\",\"format\":4}\n";
  for (const auto* at : {"3162240000000000000", "-3162240000000000000", "0"})
    text += fmt::format(
        "{{\"event\":\"message\",\"id\":7,\"cause\":7,\"replica\":\"a "
        "b\\n<\",\"from\":\"\\\"\",\"to\":\"\\u0000\","
        "\"type\":\"</script>\",\"sent\":{0},\"begin\":{0},\"end\":{0},\"content\":[1],\"raft\":[]}}\n"
        "{{\"event\":\"x\\ny\",\"at\":{0},\"text\":\"\\n\"}}\n",
        at);
  const auto timeline = timeline_of(text);
  const auto document = parse_json(export_as(target::perfetto, timeline).text);
  CHECK(document["traceEvents"].Size() > 6);
  for (const auto& event : document["traceEvents"].GetArray())
    if (std::string(event["ph"].GetString()) == "X")
      CHECK(event["dur"].GetDouble() > 0);
}

} // namespace troupe::test::reorder_buffer_test
