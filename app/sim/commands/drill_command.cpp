#include "app/sim/commands/drill_command.hpp"

#include "app/sim/options.hpp"
#include "testkit/cluster/drills/run_drill.hpp"

#include <filesystem>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

void print_line(const std::string& text) { std::fputs((text + "\n").c_str(), stdout); }

/// False if an expectation was not met.
bool run_one(const testkit::drills::parsed_drill& parsed, bool verbose, bool is_only_file) {
  if (verbose && !is_only_file)
    print_line(parsed.file_name + ":");
  const auto name = std::filesystem::path(parsed.file_name).stem().string();
  const auto failure =
      testkit::drills::run_drill(parsed, verbose ? print_line : testkit::drills::event_logger());
  print_line(fmt::format("{:<6}  {}: {}", failure ? "FAILED" : "ok", name, parsed.title));
  if (failure)
    std::fputs(testkit::drills::describe(*failure, parsed.file_name).c_str(), stdout);
  std::fflush(stdout);
  return !failure;
}

struct drill_arguments {
  std::vector<std::string> files;
  bool verbose = false;
};

int run_drill_files(const drill_arguments& arguments) {
  // Parse all files first, so that a syntax error is reported before anything runs.
  std::vector<testkit::drills::parsed_drill> parsed_files;
  for (const auto& file : arguments.files)
    parsed_files.push_back(file == "-" ? testkit::drills::parse(app::read_file(file), file)
                                       : testkit::drills::load(file));
  bool passed = true;
  for (const auto& parsed : parsed_files)
    passed = run_one(parsed, arguments.verbose, parsed_files.size() == 1) && passed;
  return passed ? 0 : 1;
}

CLI::App* add_drill_subcommand(CLI::App& app, const std::string& name, int& status) {
  const auto arguments = std::make_shared<drill_arguments>();
  auto* command = app.add_subcommand(name, "Runs drills that control a cluster message by message");
  command->footer("Example: troupe-sim drill --verbose test/drills/figure-7.txt\nExit status: 0 if all "
                  "expectations were met, 1 if one was not, 2 for bad input.");
  command
      ->add_option("file", arguments->files,
                   "Drill files (see docs/internals/drills.md); - reads standard input")
      ->required();
  command->add_flag("--verbose", arguments->verbose, "Print every statement, message and role change");
  command->callback([arguments, &status] { status = run_drill_files(*arguments); });
  return command;
}

} // namespace

void add_drill_command(CLI::App& app, int& status) {
  add_drill_subcommand(app, "drill", status);
  add_drill_subcommand(app, "scenario", status)->group(""); // the spelling of 0.4.0, hidden from --help
}

} // namespace troupe::sim
