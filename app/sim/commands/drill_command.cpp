#include "app/sim/commands/drill_command.hpp"

#include "actors/trace/numbered_lines.hpp"
#include "app/command_line.hpp"
#include "app/print.hpp"
#include "app/sim/commands/runner.hpp"
#include "app/sim/options.hpp"
#include "app/sim/play/prompt.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/version.hpp"
#include "protocol/quote_syntax.hpp"
#include "testkit/cluster/drills/run_drill.hpp"
#include "testkit/cluster/simulation/cluster_trace.hpp"

#include <filesystem>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

void print_line(const std::string& text) { app::print("{}\n", text); }

struct drill_arguments {
  std::vector<std::string> files;
  bool verbose = false;
  std::string trace; ///< output path
  std::string html;  ///< output path
};

void check_drill_outputs(const drill_arguments& arguments) {
  app::protect_inputs(arguments.files);
  for (const auto& path : {arguments.trace, arguments.html}) {
    if (!path.empty() && arguments.files.size() > 1)
      throw usage_error("--trace and --html require one drill; TROUPE_TRACE_DIR traces several");
    reject_stdout(path, "trace or a report");
  }
  app::prepare_outputs({arguments.trace, arguments.html});
}

/// Runs the drill once more, if a trace or a page is wanted.
void write_drill_trace(const testkit::drills::parsed_drill& parsed, const drill_arguments& arguments) {
  const auto name = std::filesystem::path(parsed.file_name).stem().string();
  const auto path =
      arguments.trace.empty() ? testkit::create_trace_in_directory(parsed.setup.seed, name) : arguments.trace;
  if (path.empty() && arguments.html.empty())
    return;
  const auto text =
      trace_drill(parsed, "troupe-sim drill " + shell_word(parsed.file_name),
                  [&](trace::recorder& recorder) { testkit::drills::run_drill(parsed, nullptr, &recorder); });
  if (!path.empty())
    app::write_file(path, text);
  if (!arguments.html.empty())
    write_html_report(text, path.empty() ? name : path, arguments.html);
  for (const auto& written : {path, arguments.html})
    if (!written.empty())
      print_line("wrote " + written);
}

exit_status run_one(const testkit::drills::parsed_drill& parsed, const drill_arguments& arguments) {
  if (arguments.verbose && arguments.files.size() > 1)
    print_line(parsed.file_name + ":");
  const auto name = std::filesystem::path(parsed.file_name).stem().string();
  const auto failure =
      testkit::drills::run_drill(parsed, arguments.verbose ? print_line : testkit::drills::event_logger());
  const bool is_inconclusive = !failure && testkit::drills::is_inconclusive(parsed);
  const std::string verdict = failure ? "FAILED" : is_inconclusive ? "unknown" : "ok";
  print_line(name == "-" && parsed.title.empty() ? verdict
                                                 : fmt::format("{:<6}  {}: {}", verdict, name, parsed.title));
  if (failure)
    app::print("{}", app::lines{testkit::drills::describe(*failure, app::shown(parsed.file_name))});
  if (is_inconclusive)
    print_line("  the drill expects nothing, and no request succeeded, so there is nothing to check");
  write_drill_trace(parsed, arguments);
  std::fflush(stdout);
  return failure ? some_failed : is_inconclusive ? inconclusive : all_passed;
}

int run_drill_files(drill_arguments arguments) {
  check_drill_outputs(arguments);
  if (arguments.files == std::vector<std::string>{"-"}) {
    const auto parsed = run_standard_input(std::exchange(arguments.verbose, false));
    // Only the whole drill tells which violations it expects.
    return parsed ? run_one(*parsed, arguments) : all_passed;
  }
  // Parse all files first, so that a syntax error is reported before anything runs.
  std::vector<testkit::drills::parsed_drill> parsed_files;
  for (const auto& file : arguments.files)
    parsed_files.push_back(testkit::drills::load(file));
  auto status = all_passed;
  for (const auto& parsed : parsed_files)
    if (const auto next = run_one(parsed, arguments); next != all_passed && status != some_failed)
      status = next;
  return status;
}

} // namespace

std::string trace_drill(const testkit::drills::parsed_drill& parsed, const std::string& command,
                        const std::function<void(trace::recorder&)>& run) {
  string_sink buffer;
  trace::recorder recorder(buffer);
  run(recorder);
  const trace::header header{.program = std::string(app::version),
                             .mode = "virtual",
                             .scenario = std::filesystem::path(parsed.file_name).stem(),
                             .seed = parsed.setup.seed,
                             .command = command,
                             .replica = "",
                             .replicas = parsed.setup.replicas,
                             .start_time = actors::virtual_epoch};
  return trace::format_file(header, buffer.records());
}

void add_drill_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<drill_arguments>();
  auto* command = app::add_subcommand(app, "drill", "Runs drills that control a cluster message by message");
  command->footer("Example: troupe-sim drill --verbose test/drills/figure-7.txt\nExit status: 0 if all "
                  "expectations were met, 1 if one was not, 2 if a drill checks nothing or for bad input.");
  command
      ->add_option("file", arguments->files,
                   "Drill files (see docs/drills.md); - runs each line of standard input as it arrives")
      ->required();
  command->add_flag("--verbose", arguments->verbose, "Print every statement, message and decision");
  command->add_option("--trace", arguments->trace, "Write a message trace, for troupe-trace")
      ->type_name("FILE");
  command->add_option("--html", arguments->html, "Write an HTML report")->type_name("FILE");
  command->callback([arguments, &status] { status = run_drill_files(*arguments); });
}

} // namespace troupe::sim
