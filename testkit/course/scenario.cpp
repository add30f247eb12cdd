#include "testkit/course/scenario.hpp"

#include "actors/disk/input_file.hpp"
#include "testkit/course/builtin_scenarios.hpp"
#include "testkit/course/scenario_fields.hpp"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <filesystem>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <limits>
#include <map>
#include <span>

namespace troupe::course {

namespace {

constexpr double max_scenario_seconds = 86400;
constexpr double max_delay_seconds = 10;
constexpr std::size_t max_word_bytes = 1000;
constexpr std::array<std::string_view, 2> check_names{"course", "linearizability"};
constexpr std::array<std::string_view, 16> event_names{
    "kill_leader",  "kill_non_leader",  "part_easy",    "part_hard",        "part_end",
    "crash_leader", "crash_non_leader", "pause_leader", "pause_non_leader", "resume",
    "part_leader",  "restart",          "loss",         "duplicate",        "delay",
    "reorder"};
constexpr std::string_view generation_fraction = "maximum_get_generation_fail_fraction";

duration seconds(double value) { return duration(std::llround(value * 1e9)); }

/// Returns the position of the field's value among `names`.
std::size_t read_choice(const scenario_fields& fields, std::string_view name,
                        std::span<const std::string_view> names) {
  const auto& value = fields.at(name);
  const auto found =
      std::find(names.begin(), names.end(),
                value.IsString() ? std::string_view(value.GetString(), value.GetStringLength()) : "");
  if (found == names.end())
    fields.reject(name, fmt::format("must be one of {}", fmt::join(names, ", ")));
  return static_cast<std::size_t>(found - names.begin());
}

event read_event(const scenario_fields& fields, const scenario& config) {
  fields.allow_only({"type", "time", "amount"});
  event result{static_cast<event_type>(read_choice(fields, "type", event_names)),
               seconds(fields.number("time", 0, max_scenario_seconds))};
  const bool is_course = config.checks == check_set::course;
  if (result.time > config.lifetime + (is_course ? config.end_wait : duration::zero()))
    fields.reject("time", is_course ? "is after the end of the run" : "is after the lifetime");
  if (result.type == event_type::restart && is_course)
    fields.reject("type", R"(restart requires "checks": "linearizability")");
  const bool is_probability = result.type == event_type::loss || result.type == event_type::duplicate;
  if (is_network_fault(result.type))
    result.amount = fields.number("amount", 0, is_probability ? 1 : max_delay_seconds);
  else if (fields.has("amount"))
    fields.reject("amount", "does not apply to this type");
  return result;
}

std::string read_word(const scenario_fields& fields, std::string_view name) {
  const auto& value = fields.at(name);
  std::string word = value.IsString() ? std::string(value.GetString(), value.GetStringLength()) : "";
  if (word.empty() || word.size() > max_word_bytes ||
      !std::ranges::all_of(word, [](unsigned char letter) { return std::isalnum(letter) != 0; }))
    fields.reject(name, fmt::format("must be a string of 1 to {} letters and digits", max_word_bytes));
  return word;
}

planned_request read_request(const scenario_fields& fields, const scenario& config) {
  using history::operation_kind;
  constexpr std::array<std::string_view, 3> names{"get", "put", "cas"};
  constexpr std::array kinds{operation_kind::get, operation_kind::put, operation_kind::cas};
  fields.allow_only({"time", "client", "type", "key", "value"});
  planned_request result{seconds(fields.number("time", 0, max_scenario_seconds)),
                         fields.count("client", 0, client_count - 1),
                         kinds.at(read_choice(fields, "type", names)),
                         read_word(fields, "key"),
                         {}};
  if (result.time > config.lifetime)
    fields.reject("time", "is after the lifetime");
  if (result.kind == operation_kind::put && config.checks == check_set::course)
    result.value = read_word(fields, "value");
  else if (fields.has("value"))
    fields.reject("value", "applies only to a put under the course's checks");
  return result;
}

/// Reads a list of events or requests, and sorts it by time.
template <class Item>
std::vector<Item> read_list(const scenario_fields& root, std::string_view name, const std::string& origin,
                            const scenario& config,
                            Item (*read_item)(const scenario_fields&, const scenario&)) {
  const auto& list = root.at(name);
  if (!list.IsArray())
    root.reject(name, "must be an array of objects");
  std::vector<Item> items;
  for (rapidjson::SizeType i = 0; i < list.Size(); ++i)
    items.push_back(read_item({list[i], origin, fmt::format("{}[{}]", name, i)}, config));
  std::ranges::stable_sort(items, {}, &Item::time);
  return items;
}

void read_workload(const scenario_fields& root, const std::string& origin, scenario& result) {
  if (!root.has("workload")) {
    result.requests = root.count("requests", 1, 1'000'000);
    return;
  }
  for (const auto* name : {"requests", "mix", "tests"})
    if (root.has(name))
      root.reject(name, "cannot be combined with workload");
  result.workload = read_list(root, "workload", origin, result, read_request);
  result.requests = result.workload->size();
  // The course expects a client's own last value, so it would blame a correct replica for another's.
  std::map<std::string, std::size_t> owners;
  for (const auto& request : *result.workload)
    if (result.checks == check_set::course &&
        owners.try_emplace(request.key, request.client).first->second != request.client)
      root.reject(
          "workload",
          fmt::format(R"(shares the key {} between clients, which requires "checks": "linearizability")",
                      request.key));
}

/// The older seqpacket simulator has a shorter default start_wait, and its lifetime includes both waits. A
/// file with a workload is ours, and means the same with every transport.
void read_times(const scenario_fields& root, scenario& result) {
  const bool is_seqpacket = result.transport == json::transport_kind::seqpacket && !root.has("workload");
  result.lifetime = seconds(root.number("lifetime", 0.001, max_scenario_seconds));
  result.start_wait = seconds(root.number("start_wait", 0, max_scenario_seconds, is_seqpacket ? 2 : 5));
  result.end_wait = seconds(root.number("end_wait", 0, max_scenario_seconds, 2));
  if (!is_seqpacket)
    return;
  result.lifetime -= result.start_wait + result.end_wait;
  if (result.lifetime <= duration::zero())
    root.reject("lifetime", "must exceed start_wait plus end_wait with the seqpacket transport");
}

tier_limits read_limits(const scenario_fields& fields, std::string_view name) {
  const auto& list = fields.at(name);
  if (!list.IsArray() || list.Size() != 3)
    fields.reject(name, "must be an array of three limits");
  tier_limits limits{};
  for (rapidjson::SizeType i = 0; i < 3; ++i) {
    if (const auto error = validate_number(list[i], 0, 1e12); !error.empty())
      fields.reject(fmt::format("{}[{}]", name, i), error);
    limits[i] = list[i].GetDouble();
  }
  if (!std::is_sorted(limits.begin(), limits.end()))
    fields.reject(name, "must not decrease");
  return limits;
}

void read_tests(const scenario_fields& tests, scenario& result) {
  tests.allow_only({"benchmarks", "maximum_get_fail_fraction", "maximum_put_fail_fraction",
                    generation_fraction, "maximum_appends_batched_fraction"});
  const auto fraction = [&](std::string_view name, double& target) {
    target = tests.number(name, 0, 1, target);
  };
  fraction("maximum_get_fail_fraction", result.maximum_get_fail_fraction);
  fraction("maximum_put_fail_fraction", result.maximum_put_fail_fraction);
  fraction(generation_fraction, result.maximum_get_generation_fail_fraction);
  fraction("maximum_appends_batched_fraction", result.maximum_appends_batched_fraction);
  if (!tests.has("benchmarks"))
    return;
  const auto fields = tests.child("benchmarks");
  fields.allow_only({"total_msgs", "failures", "duplicates", "median_latency"});
  result.benchmarks = benchmarks{read_limits(fields, "total_msgs"), read_limits(fields, "failures"),
                                 read_limits(fields, "duplicates"), read_limits(fields, "median_latency")};
}

/// The course's files put this fraction outside `tests`, where the course simulator ignores it.
void read_misplaced_fraction(const scenario_fields& root, scenario& result) {
  if (!root.has(generation_fraction))
    return;
  if (root.has("tests") && root.child("tests").has(generation_fraction))
    root.reject(generation_fraction, "is set both outside and inside tests");
  result.maximum_get_generation_fail_fraction = root.number(generation_fraction, 0, 1);
  result.warnings.push_back(
      fmt::format("{} is outside tests: the course simulator ignores it there, but Troupe applies it",
                  generation_fraction));
}

} // namespace

std::string_view to_string(event_type type) { return event_names[static_cast<std::size_t>(type)]; }

duration request_time(const scenario& config, std::size_t number) {
  if (config.workload)
    return (*config.workload)[number].time;
  // Use floating point, because nanoseconds times requests can overflow 64 bits.
  const auto share = static_cast<long double>(number) / static_cast<long double>(config.requests);
  return duration(std::llround(static_cast<long double>(config.lifetime.count()) * share));
}

scenario parse_scenario(std::string_view text, const std::string& name, const std::string& origin,
                        json::transport_kind transport) {
  const auto document = parse_json(text, origin);
  const scenario_fields root(document, origin, "");
  root.allow_only({"lifetime", "replicas", "requests", "seed", "mix", "start_wait", "end_wait", "drops",
                   "max_packets", "events", "tests", "checks", "workload", "fails_on", generation_fraction});
  scenario result;
  result.name = name;
  result.transport = transport;
  if (root.has("checks"))
    result.checks = static_cast<check_set>(read_choice(root, "checks", check_names));
  read_times(root, result);
  result.replicas = root.count("replicas", 3, 21);
  read_workload(root, origin, result);
  if (root.has("seed"))
    result.seed = root.count("seed", 0, std::numeric_limits<std::uint64_t>::max());
  result.mix = root.number("mix", 0, 1, result.mix);
  result.drops = root.number("drops", 0, 1, result.drops);
  if (root.has("max_packets"))
    result.max_packets = root.count("max_packets", 1, max_packets_limit);
  if (root.has("events"))
    result.events = read_list(root, "events", origin, result, read_event);
  if (root.has("tests"))
    read_tests(root.child("tests"), result);
  if (root.has("fails_on") && !root.at("fails_on").IsString())
    root.reject("fails_on", "must be the name of a rule");
  if (root.has("fails_on"))
    result.fails_on.assign(root.at("fails_on").GetString(), root.at("fails_on").GetStringLength());
  read_misplaced_fraction(root, result);
  return result;
}

scenario load_scenario(const std::string& name_or_path, json::transport_kind transport) try {
  for (const auto& builtin : builtin_scenarios())
    if (builtin.name == name_or_path)
      return parse_scenario(builtin.text, name_or_path, name_or_path, transport);
  const std::filesystem::path path(name_or_path);
  if (std::error_code error; !std::filesystem::exists(path, error) && !error)
    throw scenario_error(fmt::format("{}: no such file or built-in scenario (available: {})", name_or_path,
                                     fmt::join(builtin_scenario_names(), ", ")));
  return parse_scenario(disk::read_file(name_or_path, {"a scenario"}), path.stem().string(), name_or_path,
                        transport);
} catch (const disk::input_error& error) {
  throw scenario_error(error.what());
}

std::vector<std::string> builtin_scenario_names() {
  std::vector<std::string> names;
  for (const auto& builtin : builtin_scenarios())
    names.emplace_back(builtin.name);
  return names;
}

} // namespace troupe::course
