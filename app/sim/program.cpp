#include "app/sim/program.hpp"

#include "app/sim/chaos.hpp"
#include "app/sim/json_report.hpp"
#include "app/sim/options.hpp"
#include "app/sim/output_files.hpp"
#include "app/sim/runner.hpp"
#include "app/sim/scenario_command.hpp"
#include "app/sim/stop_signal.hpp"
#include "app/sim/summary.hpp"
#include "app/sim/terminal.hpp"
#include "testkit/course/scenario.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fmt/format.h>
#include <fstream>
#include <random>
#include <unistd.h>

namespace troupe::sim {

namespace {

enum exit_status { all_passed = 0, some_failed = 1, bad_input = 2, interrupted = 130 };

std::vector<run_plan> make_plans(const options& options) {
  std::random_device entropy;
  const std::uint64_t random_seed = entropy();
  std::vector<run_plan> plans;
  for (const auto& name : options.scenarios) {
    const auto scenario =
        std::make_shared<const troupe::course::scenario>(course::load_scenario(name, options.transport));
    const auto first_seed = options.seed.value_or(scenario->seed.value_or(random_seed));
    for (std::size_t run = 0; run < options.runs; ++run)
      plans.push_back({scenario, options.mode, first_seed + run, options.durable});
  }
  return plans;
}

/// Prints warnings about user-supplied scenario files. Built-in scenarios are skipped.
void print_warnings(const std::vector<run_plan>& plans, const options& options) {
  const auto builtin = course::builtin_scenario_names();
  for (std::size_t i = 0; i < options.scenarios.size(); ++i)
    if (std::find(builtin.begin(), builtin.end(), options.scenarios[i]) == builtin.end())
      for (const auto& warning : plans[i * options.runs].scenario->warnings)
        fmt::print(stderr, "note: {}: {}\n", plans[i * options.runs].scenario->name, warning);
}

/// Called before the first run, so that a bad path fails immediately.
std::ofstream open_report(const std::string& path) {
  std::ofstream file;
  if (path.empty() || path == "-")
    return file;
  file.open(path);
  if (!file)
    throw usage_error(fmt::format("{}: {}", path, std::strerror(errno)));
  return file;
}

void print_summary(const run_results& outcome, const options& options) {
  const auto& results = outcome.results;
  const bool colour = use_colour(STDOUT_FILENO);
  const auto rows = summarize(results);
  fmt::print("{}{}{}", format_table(rows, colour), format_distributions(rows),
             format_problems(results, colour, options.verbose));
  if (options.mode == run_mode::virtual_time)
    fmt::print("{}(latencies, and so their tiers, are modelled)\n", format_hash(results));
  if (outcome.stopped)
    fmt::print("interrupted after {} of {}\n", results.size(), app::pluralize(outcome.planned, "run"));
  std::fflush(stdout);
}

run_results execute_plans(const std::vector<run_plan>& plans, const options& options) {
  const watchdog guard;
  const stop_signal stop(options.mode == run_mode::real ? stop_signal::on_second_signal::ignore
                                                        : stop_signal::on_second_signal::exit_immediately);
  return run_all(plans, options, guard, stop.descriptor());
}

exit_status simulate(const options& options) {
  for (const auto& path : {options.json, options.trace, options.html})
    app::reject_overwriting_input(path, options.scenarios);
  app::reject_duplicate_outputs({options.json, options.trace, options.html});
  reject_stdout(options.html, "report");
  reject_stdout(options.trace, "trace");
  const auto plans = make_plans(options);
  auto report = open_report(options.json);
  print_warnings(plans, options);
  const auto outcome = execute_plans(plans, options);
  if (options.json == "-")
    fmt::print("{}", format_json(outcome));
  else
    print_summary(outcome, options);
  if (report.is_open() && !(report << format_json(outcome) << std::flush))
    throw usage_error(fmt::format("{}: {}", options.json, std::strerror(errno)));
  outcome.write_recording(); // after the grades, because it can be slow or fail
  if (options.json != "-")
    for (const auto& path : {options.json, options.trace, options.html})
      if (!path.empty())
        fmt::print("wrote {}\n", path);
  if (outcome.stopped)
    return interrupted;
  const bool passed = std::all_of(outcome.results.begin(), outcome.results.end(),
                                  [](const run_result& run) { return run.verdict.passed(); });
  return passed ? all_passed : some_failed;
}

int run(int argc, char** argv) {
  CLI::App app("Grades replicas of a key-value store as the course's simulator does.", "troupe-sim");
  int status = all_passed;
  add_chaos_command(app, status, nullptr);
  add_scenario_command(app, status);
  const auto options = parse_options(app, argc, argv);
  return options ? simulate(*options) : status;
}

} // namespace

int run_simulator(int argc, char** argv) {
  return app::run_program("troupe-sim", bad_input, [&] { return run(argc, argv); });
}

} // namespace troupe::sim
