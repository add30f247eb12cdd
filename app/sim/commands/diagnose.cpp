#include "app/sim/commands/diagnose.hpp"

#include "app/command_line.hpp"
#include "app/print.hpp"
#include "app/sim/commands/runner.hpp"
#include "app/sim/diagnosis/diagnoser.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/sim/reports/terminal.hpp"
#include "app/sim/system/stop_signal.hpp"

#include <fmt/format.h>
#include <unistd.h>

namespace troupe::sim {

namespace {

int diagnose(const diagnose_options& opts) {
  app::prepare_outputs({opts.json});
  const watchdog guard;
  const stop_signal stop(stop_signal::on_second_signal::ignore);
  const auto report = run_diagnosis(opts, guard, stop.descriptor());
  auto* const out = opts.json == "-" ? stderr : stdout;
  const bool colour = use_colour(fileno(out));
  const auto detail = opts.verbose        ? text_detail::coverage
                      : opts.only.empty() ? text_detail::summary
                                          : text_detail::evidence;
  app::print(out, "{}", app::lines{format_text(report, detail, colour), colour});
  if (!opts.json.empty())
    app::write_file(opts.json, format_json(report));
  if (report.end == diagnosis_report::ending::interrupted)
    return interrupted;
  if (report.has_violation_or_failure())
    return some_failed;
  const bool is_conclusive = report.is_recognized() && report.end == diagnosis_report::ending::complete &&
                             report.find_untested().empty();
  return is_conclusive ? all_passed : inconclusive;
}

} // namespace

void add_diagnose_command(CLI::App& app, int& status) {
  const auto opts = std::make_shared<diagnose_options>();
  auto* command = app::add_subcommand(
      app, "diagnose", "Finds the rules of Raft that a replica breaks, and explains its grades");
  command->footer("Example: troupe-sim diagnose --replica ./3700kvstore\n"
                  "Exit status: 1 for a crash, a violation or a failed run; otherwise 2 if the protocol was "
                  "not recognized, if a run was inconclusive, if the time limit cut the diagnosis short, or "
                  "for bad input; otherwise 0. "
                  "130 if interrupted.");
  add_replica_options(*command, *opts);
  command->get_option("--replica")->required();
  command->get_option("--transport")->default_str("the first that works");
  command->get_option("--shrink-time")->group("");
  command->add_option("--seed", opts->seed, "Repeat the diagnosis that had this seed")
      ->check(app::uint64_validator());
  std::vector<std::string> names;
  for (const auto& item : all_experiments())
    names.push_back(item.name);
  command
      ->add_option("--only", opts->only,
                   "Play only these runs, or scenarios of the course, and print their evidence")
      ->type_name("RUN")
      ->delimiter(',')
      ->transform(CLI::IsMember(names, CLI::ignore_case).description("NAME"));
  command->add_flag(
      "--verbose", opts->verbose,
      "Print the evidence and the source lines of each finding, and why rules were not exercised");
  command
      ->add_option("--time-limit", opts->time_limit_s, "End after about this time, and report what has run")
      ->check(app::seconds_validator(0.001, app::max_run_seconds));
  command->add_option("--jobs", opts->jobs, "Number of parallel runs (default: one per core, up to 8)")
      ->check(CLI::Range(1, 256));
  command->add_option("--json", opts->json, "Write a JSON report to this file; - for standard output")
      ->type_name("FILE");
  command->callback([command, opts, &status] {
    opts->mode = run_mode::virtual_processes;
    opts->knows_transport = command->count("--transport") > 0;
    complete_replica_options(*command, *opts);
    status = diagnose(*opts);
  });
}

} // namespace troupe::sim
