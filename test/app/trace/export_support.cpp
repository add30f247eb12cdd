#include "test/app/trace/export_support.hpp"

#include "actors/trace/recorder.hpp"
#include "app/sim/runs/actor_run.hpp"
#include "app/trace/export/reorder_buffer.hpp"
#include "testkit/check/history/from_command.hpp"
#include "testkit/cluster/chaos/replica_chaos.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test {

namespace {

class text_sink : public trace::sink {
 public:
  void write(std::string_view records) override { text += trace::print(records); }
  std::string text = format(trace::header{"0", "virtual", "test", 1, "", "", 0});
};

traced_run trace_scenario(const std::string& name, std::uint64_t seed) {
  text_sink sink;
  trace::recorder recorder(sink);
  sim::run_observer observer;
  sim::run_actors(
      {std::make_shared<const course::scenario>(course::load_scenario(name)), sim::run_mode::actors, seed},
      observer, &recorder);
  return {fmt::format("{}, seed {}", name, seed), sink.text, timeline_of(sink.text)};
}

/// Uses only commands that the history format supports.
traced_run trace_chaos(std::uint64_t seed) {
  text_sink sink;
  trace::recorder recorder(sink);
  auto plan = testkit::chaos::generate_replica_schedule(seed);
  std::erase_if(plan.requests, [](const auto& request) { return !history::from_command(request.command); });
  testkit::chaos::run_schedule(plan, nullptr, &recorder);
  return {fmt::format("chaos, seed {}", seed), sink.text, timeline_of(sink.text)};
}

} // namespace

trace::timeline timeline_of(const std::string& text) {
  std::vector<trace::recording> files;
  files.push_back(trace::read(text));
  REQUIRE(files.back().parse_error == "");
  return trace::timeline(std::move(files));
}

const std::vector<traced_run>& traced_runs() {
  static const auto all = [] {
    std::vector<traced_run> runs;
    runs.push_back(trace_scenario("crash-4", 7));
    runs.push_back(trace_scenario("unreliable-3", 3));
    runs.push_back(trace_scenario("partition-4", 5));
    for (std::uint64_t seed = 1; seed <= 4; ++seed)
      runs.push_back(trace_chaos(seed));
    return runs;
  }();
  return all;
}

export_result export_as(target format, const trace::timeline& timeline) {
  if (format == target::history)
    return {trace::to_history(timeline), {}};
  export_result result;
  const auto exporter = trace::to_perfetto(result.text, timeline.start_time());
  trace::reorder_buffer ordered([&](const trace::trace_record& record) {
    result.records.push_back(record);
    exporter->add(record);
  });
  for (const auto& record : timeline.records())
    ordered.add(record);
  ordered.finish();
  exporter->finish();
  return result;
}

rapidjson::Document parse_json(const std::string& text) {
  rapidjson::Document document;
  document.Parse(text.data(), text.size());
  REQUIRE(!document.HasParseError());
  return document;
}

} // namespace troupe::test
