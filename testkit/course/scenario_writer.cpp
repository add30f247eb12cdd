#include "testkit/course/scenario.hpp"

#include "actors/json/writer.hpp"
#include "protocol/invariant.hpp"

#include <fmt/format.h>

namespace troupe::course {

namespace {

/// Writes a list with one object per line, so that people can read and edit it.
template <class Item, class Fill>
std::string format_list(const std::vector<Item>& items, Fill fill) {
  std::string text = "[";
  for (const auto& item : items) {
    text += text.size() == 1 ? "\n    " : ",\n    ";
    json::json_writer out(text);
    out.object([&] { fill(out, item); });
  }
  return text + (items.empty() ? "]" : "\n  ]");
}

void write_event(json::json_writer& out, const event& item) {
  out.member("time", item.time);
  out.member("type", to_string(item.type));
  if (is_network_fault(item.type))
    out.member("amount", item.amount);
}

void write_planned_request(json::json_writer& out, const planned_request& request) {
  out.member("time", request.time);
  out.member("client", request.client);
  out.member("type", to_string(request.kind));
  out.member("key", request.key);
  if (!request.value.empty())
    out.member("value", request.value);
}

} // namespace

std::string format_scenario(const scenario& config) {
  require(config.workload && config.seed, "a scenario without a workload or a seed does not repeat a run");
  return fmt::format(R"({{
  "checks": "{}",{}
  "seed": {},
  "replicas": {},
  "start_wait": {},
  "lifetime": {},
  "end_wait": {},
  "drops": {},
  "max_packets": {},
  "events": {},
  "workload": {}
}}
)",
                     config.checks == check_set::course ? "course" : "linearizability",
                     config.fails_on.empty() ? "" : fmt::format("\n  \"fails_on\": \"{}\",", config.fails_on),
                     *config.seed, config.replicas, in_seconds(config.start_wait),
                     in_seconds(config.lifetime), in_seconds(config.end_wait), config.drops,
                     config.max_packets, format_list(config.events, write_event),
                     format_list(*config.workload, write_planned_request));
}

} // namespace troupe::course
