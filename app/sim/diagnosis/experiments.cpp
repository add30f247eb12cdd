#include "app/sim/diagnosis/experiments.hpp"

#include "app/sim/options.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

std::vector<experiment> list_experiments() {
  using enum experiment::purpose;
  constexpr int surveys = 2, shuffles = 2, chaos_runs = 4;
  std::vector<experiment> list;
  const auto add = [&](std::string_view name, int count, experiment::purpose kind,
                       const diagnosis::provocation* script = nullptr) {
    for (int number = 1; number <= count; ++number)
      list.push_back({number == 1 ? std::string(name) : fmt::format("{}-{}", name, number), kind, script});
  };
  for (const auto& item : diagnosis::all_provocations()) {
    add(item.name, 2, provocation, &item);
    list.back().kind = second_try;
  }
  add(diagnosis::calibration.name, 1, calibration, &diagnosis::calibration);
  for (const auto* name : {"simple-1", "simple-2", "crash-1"})
    add(name, 1, first_look);
  for (const auto* name : {"crash-4", "partition-4", "advanced-1", "advanced-2", "advanced-3", "advanced-4"})
    add(name, 1, course);
  add("survey", surveys, survey);
  add(diagnosis::shuffle.name, shuffles, provocation, &diagnosis::shuffle);
  add("chaos", chaos_runs, chaos);
  for (const auto& name : troupe::course::builtin_scenario_names())
    if (std::ranges::count(list, name, &experiment::name) == 0)
      add(name, 1, other_course);
  return list;
}

course::scenario empty_scenario(const std::string& name, std::string_view transport) {
  course::scenario config;
  set_transport(config, transport);
  config.name = name;
  return config;
}

} // namespace

const std::vector<experiment>& all_experiments() {
  static const auto list = list_experiments();
  return list;
}

std::uint64_t experiment::seed_in(std::uint64_t diagnosis_seed) const {
  return is_course() ? diagnosis_seed
                     : diagnosis_seed * 1000 + static_cast<std::uint64_t>(this - all_experiments().data());
}

std::unique_ptr<diagnosis::provoker> experiment::make_provoker(const diagnosis::protocol& known,
                                                               std::string_view transport, std::uint64_t seed,
                                                               diagnosis::script_log& log) const {
  auto provoker =
      std::make_unique<diagnosis::provoker>(known, empty_scenario(name, transport).format, seed, log);
  if (kind == purpose::second_try) // the replicas may block in some roles only
    provoker->then([&run = *provoker] { run.keep_awake(); });
  script->write_script(*provoker);
  return provoker;
}

course::scenario experiment::make_scenario(const diagnosis::protocol& known, std::string_view transport,
                                           std::uint64_t seed) const {
  if (is_course())
    return load_scenario(name, transport);
  if (diagnosis::script_log unused; script)
    return diagnosis::scenario_for(*make_provoker(known, transport, seed, unused),
                                   empty_scenario(name, transport));
  return kind == purpose::survey ? diagnosis::survey_scenario(empty_scenario(name, transport), seed)
                                 : course::generate_chaos(empty_scenario(name, transport), {}, seed);
}

} // namespace troupe::sim
