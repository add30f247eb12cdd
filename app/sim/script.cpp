#include "app/sim/script.hpp"

#include "app/sim/options.hpp"
#include "testkit/cluster/scenarios/play.hpp"

#include <filesystem>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

void print_line(const std::string& text) { std::fputs((text + "\n").c_str(), stdout); }

/// False if an expectation was not met.
bool play_one(const script::story& story, bool verbose, bool is_alone) {
  if (verbose && !is_alone)
    print_line(story.origin + ":");
  const auto name = std::filesystem::path(story.origin).stem().string();
  const auto failure = script::play(story, verbose ? print_line : script::teller());
  print_line(fmt::format("{:<6}  {}: {}", failure ? "FAILED" : "ok", name, story.title));
  if (failure)
    std::fputs(script::describe(*failure, story.origin).c_str(), stdout);
  std::fflush(stdout);
  return !failure;
}

struct script_arguments {
  std::vector<std::string> files;
  bool verbose = false;
};

int run_scripts(const script_arguments& arguments) {
  // Parse all files first, so that a syntax error is reported before anything runs.
  std::vector<script::story> stories;
  for (const auto& file : arguments.files)
    stories.push_back(file == "-" ? script::parse(app::read_file(file), file) : script::load(file));
  bool all = true;
  for (const auto& story : stories)
    all = play_one(story, arguments.verbose, stories.size() == 1) && all;
  return all ? 0 : 1;
}

} // namespace

void add_script_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<script_arguments>();
  auto* command = app.add_subcommand("scenario", "Runs scenarios that control a cluster message by message");
  command->footer("Exit status: 0 if all expectations were met, 1 if one was not, 2 for bad input.");
  command
      ->add_option("file", arguments->files,
                   "Scenario files (see docs/internals/scripts.md); - reads standard input")
      ->required();
  command->add_flag("--verbose", arguments->verbose, "Print every statement, message and role change");
  command->callback([arguments, &status] { status = run_scripts(*arguments); });
}

} // namespace troupe::sim
