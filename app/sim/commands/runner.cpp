#include "app/sim/commands/runner.hpp"

#include "actors/runtime/loop_scheduler.hpp"
#include "actors/system/parallel.hpp"
#include "actors/trace/numbered_lines.hpp"
#include "app/print.hpp"
#include "app/sim/commands/process_session.hpp"
#include "app/sim/reports/chaos_report.hpp"
#include "app/sim/reports/failure_report.hpp"
#include "app/sim/reports/json_report.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/sim/reports/run_printers.hpp"
#include "app/sim/reports/summary.hpp"
#include "app/sim/runs/actor_run.hpp"
#include "app/sim/system/stop_signal.hpp"

#include <algorithm>
#include <atomic>
#include <fmt/format.h>
#include <random>
#include <unistd.h>

namespace troupe::sim {

namespace {

/// A chaos run gets its workload and faults from its seed; this only names it and shows its usual length.
course::scenario chaos_template(const options& opts) {
  course::scenario config;
  set_transport(config, opts.transport);
  config.name = "chaos";
  config.replicas = 5;
  config.lifetime = std::max<duration>(opts.chaos->lifetime, std::chrono::seconds(16));
  return config;
}

/// The actors of an in-process cluster know only the course's clients.
run_mode mode_for(const course::scenario& config, const options& opts) {
  const bool needs_processes =
      config.workload || !config.fails_on.empty() || config.checks != course::check_set::course;
  return opts.mode == run_mode::actors && needs_processes ? run_mode::virtual_processes : opts.mode;
}

std::vector<run_plan> make_plans(const options& opts) {
  const std::uint64_t random_seed = std::random_device()();
  const auto builtin = course::builtin_scenario_names();
  std::vector<run_plan> plans;
  for (const auto& name : opts.scenarios) {
    const auto scenario = std::make_shared<const course::scenario>(
        opts.chaos ? chaos_template(opts) : load_scenario(name, opts.transport));
    if (std::ranges::count(builtin, name) == 0)
      for (const auto& warning : scenario->warnings)
        app::print(stderr, "note: {}: {}\n", scenario->name, warning);
    const auto first_seed = opts.seed.value_or(scenario->seed.value_or(random_seed));
    for (std::size_t run = 0; run < opts.runs; ++run)
      plans.push_back({scenario, mode_for(*scenario, opts), first_seed + run, opts.durable, opts.chaos,
                       opts.replication});
  }
  return plans;
}

/// Fails before the first run if a file cannot be written.
void check_outputs(const options& opts) {
  if (!opts.chaos)
    app::protect_inputs(opts.scenarios);
  reject_stdout(opts.html, "report");
  reject_stdout(opts.trace, "trace");
  app::prepare_outputs({opts.json, opts.trace, opts.html, opts.history});
  if (!opts.trace.empty())
    remove_replica_traces(opts.trace, opts.mode == run_mode::real);
}

/// Runs troupe-replica's actors in this process.
class actor_session {
 public:
  actor_session(const options& opts, terminal& console) : options_(opts), console_(console) {}

  /// Thread-safe.
  run_result run(const run_plan& plan, std::size_t index) {
    const auto header = header_for(
        plan, actors::virtual_epoch,
        fmt::format("{} --seed {}",
                    command_for(options_, plan.mode, options_.scenarios[index / options_.runs]), plan.seed));
    const bool is_traced = !options_.trace.empty() || !options_.html.empty(); // both imply a single run
    if (is_traced)
      start_trace(header);
    virtual_run_printer printer(console_, options_.verbose, plan);
    auto result = run_actors(plan, printer, is_traced ? &*recorder_ : nullptr);
    if (!is_traced && !result.verdict.passed() && ++failures_ <= max_failure_reports)
      console_.line(
          fmt::format("{} (seed {}) failed; {}", plan.scenario->name, plan.seed, replay(plan, header)));
    console_.count(result.verdict.passed());
    return result;
  }

  /// Throws usage_error.
  void write_requested_files() {
    if (file_)
      flush_or_throw(*file_);
    if (!recorder_ || options_.html.empty())
      return;
    if (!options_.trace.empty() && !file_) {
      file_.emplace(options_.trace, header_);
      file_->write(buffer_.records());
      flush_or_throw(*file_);
    }
    write_html_report(trace::format_file(header_, buffer_.records()),
                      options_.trace.empty() ? header_.scenario : options_.trace, options_.html);
  }

 private:
  /// A page needs the whole trace in memory. Without one, the trace goes straight to its file.
  void start_trace(const trace::header& header) {
    header_ = header;
    if (options_.html.empty())
      recorder_.emplace(file_.emplace(options_.trace, header));
    else
      recorder_.emplace(buffer_);
  }

  /// Replays a failed run with tracing. Returns a message with the files or the write error.
  static std::string replay(const run_plan& plan, const trace::header& header) {
    run_observer silent;
    trace::ring_sink buffer(failure_trace_bytes);
    trace::recorder recorder(buffer);
    run_actors(plan, silent, &recorder);
    try {
      const auto path = write_failure_trace(buffer, header);
      return fmt::format("trace: {}\n  page: {}\n  replay: {}", path, write_html_report_for(path),
                         header.command);
    } catch (const std::runtime_error& error) {
      return fmt::format("cannot write trace: {}", error.what());
    }
  }

  const options& options_;
  terminal& console_;
  std::atomic<std::size_t> failures_ = 0;
  trace::header header_;
  std::optional<trace::file_sink> file_;
  string_sink buffer_;
  std::optional<trace::recorder> recorder_;
};

/// Whether troupe-replica has failed a run by saving messages.
bool has_sent_too_little(const std::vector<run_result>& results, const options& opts) {
  std::error_code ignored;
  return opts.replication == raft::replication_mode::minimal_quorum &&
         std::filesystem::weakly_canonical(opts.replica, ignored).filename() == "troupe-replica" &&
         std::ranges::any_of(results, [](const run_result& run) {
           return !run.verdict.passed() && !run.stats.is_partial &&
                  course::find_missed_rates(*run.plan.scenario, run.stats).messages;
         });
}

/// Adds what only all runs together can show.
void add_untested(run_results& outcome, const options& opts, const process_session& processes) {
  for (const auto& mismatch : processes.protocol_mismatches())
    outcome.untested.push_back(fmt::format("{}: {}", opts.protocol_argument, mismatch));
  if (opts.chaos && opts.names_faults &&
      std::ranges::all_of(outcome.results, [](const run_result& run) { return run.stats.events.empty(); }))
    outcome.untested.emplace_back(no_fault_injected);
}

/// A broken rule of Raft does not change a grade, but it does change the status.
exit_status status_of(const run_results& outcome) {
  const auto& runs = outcome.results;
  if (!std::ranges::all_of(runs, &course::verdict::passed, &run_result::verdict) ||
      !list_violations(runs).empty())
    return some_failed;
  return outcome.untested.empty() &&
                 std::ranges::none_of(runs, &course::verdict::is_inconclusive, &run_result::verdict)
             ? all_passed
             : inconclusive;
}

void print_summary(const run_results& outcome, const options& opts) {
  const auto& results = outcome.results;
  const bool colour = use_colour(STDOUT_FILENO);
  if (opts.chaos) {
    app::print("{}", app::lines{format_chaos_summary(results)});
  } else {
    const auto rows = summarize(results);
    // A search through a foreign replica's runs is about its failures.
    const bool is_search = opts.mode == run_mode::virtual_processes && !opts.verbose;
    const auto text = format_table(rows, colour) + (is_search ? "" : format_distributions(rows)) +
                      format_grades(results) + format_advice(results) +
                      format_problems(results, colour, opts.verbose);
    app::print("{}", app::lines{text, colour});
    if (has_sent_too_little(results, opts))
      app::print("troupe-replica sends batches, and only to a minimal quorum. To send to all followers, use "
                 "--replication all, or TROUPE_REPLICATION=all\n");
    if (std::ranges::any_of(results, [](const run_result& run) { return run.hash.has_value(); }))
      app::print("{}(latencies, and so their tiers, are modelled{})\n", app::lines{format_hash(results)},
                 opts.mode == run_mode::virtual_processes
                     ? ": virtual time hides slow code, so use --real for those"
                     : "");
  }
  if (const auto broken = list_violations(results); !broken.empty())
    app::print("broken rules of Raft: {}. For the evidence, run: troupe-sim diagnose{}\n", broken,
               replica_arguments(opts));
  for (const auto& reason : outcome.untested)
    app::print("unknown: {}\n", reason);
  if (results.size() < outcome.planned)
    app::print("{} after {} of {}\n", outcome.stopped ? "interrupted" : "stopped", results.size(),
               app::pluralize(outcome.planned, "run"));
}

/// With `--json -`, standard output is taken.
void print_text(const std::string& text, const options& opts) {
  auto* const out = opts.json == "-" ? stderr : stdout;
  app::print(out, "{}", app::lines{text});
  std::fflush(out);
}

} // namespace

exit_status simulate(const options& opts) {
  const auto plans = make_plans(opts);
  check_outputs(opts);
  const bool has_processes =
      std::ranges::any_of(plans, [](const run_plan& plan) { return plan.mode != run_mode::actors; });
  const watchdog guard;
  const stop_signal stop(has_processes ? stop_signal::on_second_signal::ignore
                                       : stop_signal::on_second_signal::exit_immediately);
  terminal console(plans.size());
  actor_session actors(opts, console);
  process_session processes(opts, guard, stop.descriptor(), console);
  std::vector<std::optional<run_result>> results(plans.size());
  parallel_for(plans.size(), opts.jobs, [&](std::size_t index) {
    const auto& plan = plans[index];
    results[index] = plan.mode == run_mode::actors ? actors.run(plan, index) : processes.run(plan, index);
    return !stop_requested(stop.descriptor()) && !processes.has_seen_enough();
  });
  console.end_progress();

  run_results outcome{{}, plans.size(), stop_requested(stop.descriptor())};
  for (auto& result : results)
    if (result)
      outcome.results.push_back(std::move(*result));
  add_untested(outcome, opts, processes);
  if (opts.json != "-")
    print_summary(outcome, opts);
  print_text(processes.reports(), opts);
  if (!opts.json.empty())
    app::write_file(opts.json, format_json(outcome));
  // These come after the grades, because they can be slow or fail.
  actors.write_requested_files();
  processes.write_requested_files();
  for (const auto& path : {opts.json, opts.trace, opts.html, opts.history})
    if (!path.empty() && opts.json != "-" && !outcome.results.empty())
      print_text(fmt::format("wrote {}\n", app::shown(path)), opts);
  if (opts.shrink && !outcome.stopped)
    print_text(processes.shrink_first_failure(), opts);
  return stop_requested(stop.descriptor()) ? interrupted : status_of(outcome);
}

} // namespace troupe::sim
