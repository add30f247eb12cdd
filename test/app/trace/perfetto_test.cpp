// Validates the Perfetto export against the Trace Event Format specification.

#include "test/app/trace/export_support.hpp"

#include <algorithm>
#include <cmath>
#include <doctest/doctest.h>
#include <map>
#include <set>

namespace troupe::test::perfetto_test {

namespace {

using json_value = rapidjson::Value;

struct slice {
  std::int64_t begin;
  std::int64_t end;
  std::uint64_t id; ///< record id; 0 for a role slice
  bool operator<(const slice& other) const {
    return begin != other.begin ? begin < other.begin : end > other.end;
  }
};

/// Converts fractional microseconds to nanoseconds.
std::int64_t ns(const json_value& us) {
  REQUIRE(us.IsNumber());
  return std::llround(us.GetDouble() * 1000);
}

std::string text(const json_value& event, const char* name) {
  REQUIRE_MESSAGE((event.HasMember(name) && event[name].IsString()), name);
  return event[name].GetString();
}

std::uint64_t number(const json_value& event, const char* name) {
  REQUIRE_MESSAGE((event.HasMember(name) && event[name].IsUint64()), name);
  return event[name].GetUint64();
}

using thread = std::pair<std::uint64_t, std::uint64_t>;
thread thread_of(const json_value& event) { return {number(event, "pid"), number(event, "tid")}; }

struct arrow {
  const json_value* begin = nullptr;
  const json_value* end = nullptr;
};

/// The exported events, grouped by phase.
struct event_index {
  explicit event_index(const rapidjson::Document& document) {
    REQUIRE(document.IsObject());
    CHECK(text(document, "displayTimeUnit") == "ns");
    REQUIRE(document.HasMember("traceEvents"));
    REQUIRE(document["traceEvents"].IsArray());
    for (const bool is_metadata : {true, false})
      for (const auto& event : document["traceEvents"].GetArray())
        if ((text(event, "ph") == "M") == is_metadata)
          add(event);
  }

  void add(const json_value& event) {
    REQUIRE(event.IsObject());
    const auto phase = text(event, "ph");
    if (phase == "M")
      return add_metadata(event);
    ns(event["ts"]);
    CHECK(process_names.contains(number(event, "pid")));
    CHECK(thread_names.contains(thread_of(event)));
    if (phase == "X") {
      const auto is_role = text(event, "cat") == "role";
      CHECK(!text(event, "name").empty());
      const auto begin = ns(event["ts"]);
      slices[thread_of(event)].push_back(
          {begin, begin + ns(event["dur"]), is_role ? 0 : number(event["args"], "id")});
      if (!is_role)
        by_record[number(event["args"], "id")] = &event;
    } else if (phase == "s" || phase == "f") {
      CHECK(text(event, "cat") == "cause"); // flow events are paired by category, name and id
      CHECK(text(event, "name") == "cause");
      auto& endpoint = phase == "s" ? arrows[number(event, "id")].begin : arrows[number(event, "id")].end;
      CHECK(endpoint == nullptr);
      endpoint = &event;
      if (phase == "f")
        CHECK(text(event, "bp") == "e");
    } else if (phase == "C") {
      for (const auto& item : event["args"].GetObject())
        CHECK(item.value.IsUint64());
      counters[{number(event, "pid"), text(event, "name")}].emplace_back(ns(event["ts"]),
                                                                         number(event["args"], "value"));
    } else {
      CHECK(phase == "i");
      const auto scope = text(event, "s");
      CHECK((scope == "g" || scope == "p"));
      instants.push_back(text(event, "name"));
    }
  }

  void add_metadata(const json_value& event) {
    const auto kind = text(event, "name");
    if (kind == "process_name")
      CHECK(process_names.emplace(number(event, "pid"), text(event["args"], "name")).second);
    else if (kind == "thread_name")
      CHECK(thread_names.emplace(thread_of(event), text(event["args"], "name")).second);
    else if (kind == "process_sort_index")
      process_order[number(event["args"], "sort_index")] = process_names[number(event, "pid")];
    else if (kind == "thread_sort_index")
      number(event["args"], "sort_index");
    else
      FAIL_CHECK(kind);
  }

  std::map<std::uint64_t, std::string> process_names;
  std::map<std::uint64_t, std::string> process_order;
  std::map<thread, std::string> thread_names;
  std::map<thread, std::vector<slice>> slices;
  std::map<std::uint64_t, const json_value*> by_record;
  std::map<std::uint64_t, arrow> arrows;
  std::map<std::pair<std::uint64_t, std::string>, std::vector<std::pair<std::int64_t, std::uint64_t>>>
      counters;
  std::vector<std::string> instants;
};

/// Slices must also be disjoint in floating point. Speedscope nests all later slices inside one that overlaps
/// its successor by a rounding error.
void check_gaps(const rapidjson::Document& document) {
  std::map<thread, std::vector<std::pair<double, double>>> events;
  for (const auto& event : document["traceEvents"].GetArray())
    if (text(event, "ph") == "X")
      events[thread_of(event)].emplace_back(event["ts"].GetDouble(),
                                            event["ts"].GetDouble() + event["dur"].GetDouble());
  for (auto& [track, slices] : events) {
    std::sort(slices.begin(), slices.end());
    for (std::size_t i = 1; i < slices.size(); ++i)
      CHECK(slices[i - 1].second < slices[i].first);
  }
}

/// Slices on one thread must be nested or disjoint.
void check_nesting(event_index& events) {
  for (auto& [track, slices] : events.slices) {
    std::sort(slices.begin(), slices.end());
    std::vector<std::int64_t> open; // end times of the enclosing slices
    for (const auto& span : slices) {
      CHECK(span.end > span.begin);
      while (!open.empty() && open.back() <= span.begin)
        open.pop_back();
      if (!open.empty())
        CHECK(span.end <= open.back());
      open.push_back(span.end);
    }
  }
}

/// Both ends of a flow arrow must match the thread and start time of their slices.
void check_arrows(const event_index& events, const std::vector<trace::trace_record>& records) {
  std::size_t expected = 0;
  for (const auto& record : records) {
    if (record.cause == 0 || record.from == "timer")
      continue;
    ++expected;
    const auto found = events.arrows.find(record.id);
    REQUIRE(found != events.arrows.end());
    const auto [begin, end] = found->second;
    REQUIRE(begin != nullptr);
    REQUIRE(end != nullptr);
    for (const auto& [endpoint, id] : {std::pair(begin, record.cause), std::pair(end, record.id)}) {
      const auto& bound = *events.by_record.at(id);
      CHECK(thread_of(*endpoint) == thread_of(bound));
      CHECK(ns((*endpoint)["ts"]) == ns(bound["ts"]));
    }
    CHECK(ns((*begin)["ts"]) < ns((*end)["ts"]));
  }
  CHECK(events.arrows.size() == expected);
}

/// Slices keep their recorded times, apart from small shifts that separate simultaneous events.
void check_timestamps(const event_index& events, const std::vector<trace::trace_record>& records,
                      std::int64_t origin) {
  constexpr std::int64_t max_shift_ns = 2000;
  std::size_t expected = 0;
  for (const auto& record : records) {
    if (record.kind == trace::event_kind::note)
      continue;
    ++expected;
    const auto& event = *events.by_record.at(record.id);
    const auto shift = origin + ns(event["ts"]) - record.begin;
    CHECK((shift >= 0 || record.kind == trace::event_kind::network)); // on its way to the simulator
    CHECK(shift <= max_shift_ns);
    CHECK((shift != 0) == event["args"].HasMember("begin_ns"));
    CHECK(ns(event["dur"]) >= record.end - record.begin - shift - 1);
    const auto track = events.thread_names.at(thread_of(event));
    CHECK(track == (record.kind == trace::event_kind::network ? "wire" : record.to.str()));
    if (record.kind == trace::event_kind::message)
      CHECK(events.process_names.at(number(event, "pid")) == "replica " + record.replica.str());
  }
  CHECK(events.by_record.size() == expected);
}

void check_counters(const event_index& events, const std::vector<trace::trace_record>& records) {
  std::map<std::string, std::vector<std::uint64_t>> commits; // by replica
  std::map<std::string, std::uint64_t> max_depths;           // by replica and actor
  for (const auto& record : records) {
    if (record.kind != trace::event_kind::message)
      continue;
    auto& maximum = max_depths[record.replica.str() + "mailbox depth of " + record.to.str()];
    maximum = std::max<std::uint64_t>(maximum, record.depth);
    if (const auto change = trace::parse(record.raft); change.has("commit"))
      commits[record.replica].push_back(change["commit"].number());
  }
  std::size_t found = 0;
  for (const auto& [track, values] : events.counters) {
    const auto replica = events.process_names.at(track.first).substr(8);
    CHECK(std::is_sorted(values.begin(), values.end(),
                         [](const auto& a, const auto& b) { return a.first < b.first; }));
    if (track.second == "commit index") {
      ++found;
      std::vector<std::uint64_t> shown;
      for (const auto& [time_ns, value] : values)
        shown.push_back(value);
      CHECK(shown == commits[replica]);
    } else {
      const auto maximum = std::max_element(values.begin(), values.end(),
                                            [](const auto& a, const auto& b) { return a.second < b.second; });
      CHECK(maximum->second == max_depths.at(replica + track.second));
      max_depths.erase(replica + track.second);
    }
  }
  CHECK(found == commits.size());
  CHECK(max_depths.empty());
}

} // namespace

TEST_CASE("perfetto: slices, flows, counters and metadata match the trace") {
  for (const auto& run : traced_runs()) {
    CAPTURE(run.name);
    const auto out = export_as(target::perfetto, run.timeline);
    const auto document = parse_json(out.text);
    event_index events(document);
    check_nesting(events);
    check_gaps(document);
    check_arrows(events, out.records);
    check_timestamps(events, out.records, run.timeline.start_time());
    check_counters(events, out.records);
    const auto notes = std::count_if(out.records.begin(), out.records.end(), [](const auto& record) {
      return record.kind == trace::event_kind::note && record.event != "end";
    });
    CHECK(events.instants.size() == static_cast<std::size_t>(notes));
  }
}

TEST_CASE("perfetto: a message of a virtual run is in flight until it arrives") {
  for (const auto& run : traced_runs()) {
    CAPTURE(run.name);
    const auto document = parse_json(export_as(target::perfetto, run.timeline).text);
    const event_index events(document);
    std::size_t delivered = 0, exact = 0;
    for (const auto& record : run.timeline.records()) {
      const auto* cause = run.timeline.cause_of(record);
      if (record.from != "transport" || !cause || cause->outcome != "sent")
        continue;
      const auto& flight = *events.by_record.at(cause->id);
      const auto early_ns = record.sent - run.timeline.start_time() - ns(flight["ts"]) - ns(flight["dur"]);
      ++delivered;
      exact += std::abs(early_ns) <= 1 ? 1U : 0U;
    }
    CHECK(exact > delivered * 3 / 4); // a paused replica reads later
    const auto is_instant = [&](const trace::trace_record& record) {
      return record.outcome == "sent" && ns((*events.by_record.at(record.id))["dur"]) < 1000;
    };
    CHECK(std::ranges::count_if(run.timeline.records(), is_instant) == 0);
  }
}

TEST_CASE("perfetto: times count from the start of the run, whatever its clock has shown") {
  const auto& run = traced_runs().front().timeline;
  const auto times_with = [&](std::int64_t offset) {
    auto file = run.files().front();
    file.start_time += offset;
    file.records = run.records();
    for (auto& record : file.records)
      for (auto* const time : {&record.sent, &record.begin, &record.end})
        *time += offset;
    const auto document = parse_json(export_as(target::perfetto, trace::timeline({file})).text);
    std::vector<std::int64_t> times;
    for (const auto& event : document["traceEvents"].GetArray())
      if (event.HasMember("ts"))
        times.push_back(ns(event["ts"]));
    return times;
  };
  const auto expected = times_with(0);
  REQUIRE(expected.size() > 100);
  constexpr std::int64_t year = 365LL * 24 * 3600 * 1'000'000'000;
  CHECK((times_with(year) == expected));
  CHECK((times_with(-year) == expected));
}

TEST_CASE("perfetto: a process has its member's name, wherever the trace gives that") {
  const auto run = timeline_of(R"({"event":"header","format":4,"mode":"real","began":0}
{"event":"start","id":1,"at":1,"replica":"0000"}
{"event":"name","id":2,"at":2,"replica":"0001","text":"berlin"}
{"event":"start","id":3,"at":3,"replica":"0001"}
{"event":"start","id":4,"at":4,"replica":"0002"}
{"event":"name","id":5,"at":5,"replica":"0000","text":"paris"}
)");
  const auto document = parse_json(export_as(target::perfetto, run).text);
  CHECK(event_index(document).process_names ==
        std::map<std::uint64_t, std::string>{
            {1, "global"}, {1000, "paris (0000)"}, {1001, "berlin (0001)"}, {1002, "replica 0002"}});
}

TEST_CASE("perfetto: shows crashes and roles, with processes in order") {
  const auto document = parse_json(export_as(target::perfetto, traced_runs().front().timeline).text);
  const event_index events(document);
  CHECK(std::count(events.instants.begin(), events.instants.end(), "crash") == 2);
  std::set<std::string> roles;
  for (const auto& event : document["traceEvents"].GetArray())
    if (text(event, "ph") == "X" && text(event, "cat") == "role")
      roles.insert(text(event, "name").substr(0, text(event, "name").find(',')));
  CHECK(roles.contains("leader"));
  CHECK(roles.contains("follower"));
  std::vector<std::string> names;
  for (const auto& [position, name] : events.process_order)
    names.push_back(name);
  CHECK(std::is_sorted(names.begin() + 1, names.begin() + 6)); // the replicas
  CHECK(names[0] == "global");
  CHECK(names[1] == "replica 0000");
  CHECK(names[6] == "client C000");
}

} // namespace troupe::test::perfetto_test
