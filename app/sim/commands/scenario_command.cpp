#include "app/sim/commands/scenario_command.hpp"

#include "app/sim/options.hpp"
#include "testkit/cluster/scenarios/run_scenario.hpp"

#include <filesystem>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

void print_line(const std::string& text) { std::fputs((text + "\n").c_str(), stdout); }

/// False if an expectation was not met.
bool run_one(const testkit::scenarios::parsed_scenario& parsed, bool verbose, bool is_only_file) {
  if (verbose && !is_only_file)
    print_line(parsed.file_name + ":");
  const auto name = std::filesystem::path(parsed.file_name).stem().string();
  const auto failure =
      testkit::scenarios::run_scenario(parsed, verbose ? print_line : testkit::scenarios::event_logger());
  print_line(fmt::format("{:<6}  {}: {}", failure ? "FAILED" : "ok", name, parsed.title));
  if (failure)
    std::fputs(testkit::scenarios::describe(*failure, parsed.file_name).c_str(), stdout);
  std::fflush(stdout);
  return !failure;
}

struct scenario_arguments {
  std::vector<std::string> files;
  bool verbose = false;
};

int run_scenario_files(const scenario_arguments& arguments) {
  // Parse all files first, so that a syntax error is reported before anything runs.
  std::vector<testkit::scenarios::parsed_scenario> parsed_files;
  for (const auto& file : arguments.files)
    parsed_files.push_back(file == "-" ? testkit::scenarios::parse(app::read_file(file), file)
                                       : testkit::scenarios::load(file));
  bool passed = true;
  for (const auto& parsed : parsed_files)
    passed = run_one(parsed, arguments.verbose, parsed_files.size() == 1) && passed;
  return passed ? 0 : 1;
}

} // namespace

void add_scenario_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<scenario_arguments>();
  auto* command = app.add_subcommand("scenario", "Runs scenarios that control a cluster message by message");
  command->footer("Exit status: 0 if all expectations were met, 1 if one was not, 2 for bad input.");
  command
      ->add_option("file", arguments->files,
                   "Scenario files (see docs/internals/scenarios.md); - reads standard input")
      ->required();
  command->add_flag("--verbose", arguments->verbose, "Print every statement, message and role change");
  command->callback([arguments, &status] { status = run_scenario_files(*arguments); });
}

} // namespace troupe::sim
