#include "app/sim/commands/chaos_session.hpp"

#include "actors/runtime/loop_scheduler.hpp"
#include "actors/system/parallel.hpp"
#include "actors/trace/numbered_lines.hpp"
#include "app/command_line.hpp"
#include "app/print.hpp"
#include "app/sim/options.hpp"
#include "app/sim/reports/chaos_report.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/sim/reports/terminal.hpp"
#include "app/sim/system/stop_signal.hpp"
#include "app/version.hpp"
#include "testkit/cluster/chaos/shrink.hpp"

#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <random>

namespace troupe::sim {

namespace {

/// Number of events that a failure report shows before the violation.
constexpr std::size_t max_recent_events = 30;

/// Statistics summed over all runs.
struct totals {
  std::size_t runs = 0;
  testkit::chaos::run_result sum; ///< of the counts, with the longest recovery
  std::map<std::string_view, std::size_t> faults;

  void add(const chaos_plan& schedule, const testkit::chaos::run_result& outcome) {
    using result = testkit::chaos::run_result;
    ++runs;
    for (const auto count : {&result::steps, &result::messages, &result::terms, &result::committed,
                             &result::member_changes, &result::completed_moves, &result::cancelled_moves})
      sum.*count += outcome.*count;
    sum.completed += outcome.completed;
    sum.abandoned += outcome.abandoned;
    sum.elapsed += outcome.elapsed;
    sum.recovery_time = std::max(sum.recovery_time, outcome.recovery_time);
    for (const auto name : schedule.fault_names)
      ++faults[name];
  }
};

struct finished_run {
  chaos_plan schedule;
  testkit::chaos::run_result outcome{};
  std::vector<std::string> events{}; ///< the lines of --verbose, if they have to wait for earlier runs
};

/// Uses the same time origin as schedules, traces and HTML reports.
double seconds_since_start(instant time) { return in_seconds(time - actors::virtual_epoch); }

class chaos_session {
 public:
  chaos_session(chaos_options options, chaos_subject subject)
      : options_(std::move(options)), subject_(std::move(subject)), console_(options_.runs) {
    for (const auto& name : options_.faults)
      if (!std::ranges::contains(subject_.fault_names, name))
        throw usage_error(fmt::format("unknown fault kind \"{}\"; expected one of: {}", name,
                                      fmt::join(subject_.fault_names, ", ")));
    constraints_.faults = {options_.faults.begin(), options_.faults.end()};
    constraints_.fault_phase =
        std::chrono::duration_cast<duration>(std::chrono::duration<double>(options_.fault_phase_s));
    first_seed_ = options_.seed.value_or(std::random_device{}());
  }

  int run() {
    const stop_signal stop(stop_signal::on_second_signal::exit_immediately);
    const auto start_time = std::chrono::steady_clock::now();
    run_in_order(
        options_.runs, options_.jobs, [this](std::size_t index) { return run_seed(first_seed_ + index); },
        [&](const finished_run& run) {
          add(run);
          return failed_.size() < options_.max_failures && !stop_requested(stop.descriptor());
        });
    console_.end_progress();
    const bool interrupted = stop_requested(stop.descriptor());
    const auto wall_time = std::chrono::steady_clock::now() - start_time;
    if (options_.shrink && failed_.empty())
      console_.line("no run failed: nothing to shrink");
    else if (options_.shrink)
      shrink(failed_.begin()->first);
    print_totals(wall_time);
    const auto untested = failed_.empty() ? find_untested() : "";
    if (!untested.empty())
      app::print("unknown: {}\n", untested);
    if (interrupted)
      app::print("interrupted after {} of {}\n", totals_.runs, app::pluralize(options_.runs, "run"));
    else if (totals_.runs < options_.runs)
      app::print("stopped after {} (--max-failures)\n", app::pluralize(failed_.size(), "failure"));
    std::fflush(stdout);
    for (const auto& error : write_errors_)
      console_.line(fmt::format("{}: {}", app::program_name(), error));
    if (!failed_.empty())
      return 1;
    if (!write_errors_.empty())
      return 2;
    return interrupted ? 130 : untested.empty() ? 0 : 2;
  }

 private:
  /// What all runs together should have tested, but have not; empty if there is nothing.
  std::string_view find_untested() const {
    if (!options_.keep.empty()) // it leaves out faults and requests on purpose
      return {};
    if (totals_.sum.completed == 0)
      return "no request succeeded, so no reply was checked";
    return !options_.faults.empty() && totals_.faults.empty() ? no_fault_injected : "";
  }

  chaos_plan schedule_of(std::uint64_t seed) const {
    const auto whole = subject_.generate(seed, constraints_);
    const auto& [faults, requests] = whole.items;
    return options_.keep.empty()
               ? whole
               : whole.keep(testkit::chaos::selection::parse(options_.keep, faults.size(), requests.size()));
  }

  /// Thread-safe if there are several runs.
  finished_run run_seed(std::uint64_t seed) {
    finished_run run{schedule_of(seed)};
    testkit::chaos::event_logger logger;
    if (options_.verbose)
      logger = [&](instant time, const std::string& text) {
        auto line = fmt::format("{:.6f} {}", seconds_since_start(time), text);
        options_.jobs > 1 && options_.runs > 1 ? run.events.push_back(std::move(line)) : console_.line(line);
      };
    run.outcome = run_with_outputs(run.schedule, logger);
    return run;
  }

  void add(const finished_run& run) {
    const auto& [schedule, outcome, events] = run;
    const auto seed = schedule.seed;
    for (const auto& line : events)
      console_.line(line);
    totals_.add(schedule, outcome);
    if (!outcome.passed())
      failed_.emplace(seed, outcome.violated_invariant());
    if (!subject_.history.empty())
      try_write(write_errors_, [&] { write_history(outcome.history, subject_.history); });
    if (options_.verbose)
      console_.line(fmt::format("seed {}: hash {:016x}, {} Raft steps", seed, outcome.hash, outcome.steps));
    if (!outcome.passed())
      report(schedule, outcome, "");
    console_.count(outcome.passed());
  }

  trace::header header_of(const chaos_plan& schedule, const std::string& selection) const {
    return {.program = std::string(app::version),
            .mode = "virtual",
            .scenario = "chaos",
            .seed = schedule.seed,
            .command = replay_command(schedule.seed, selection),
            .replica = "",
            .replicas = schedule.replicas,
            .start_time = actors::virtual_epoch};
  }

  testkit::chaos::run_result run_with_outputs(const chaos_plan& schedule,
                                              const testkit::chaos::event_logger& logger) {
    if (!options_.html.empty())
      return run_with_report(schedule, logger);
    if (options_.trace.empty() || options_.runs != 1)
      return schedule.run(logger, nullptr);
    auto outcome = run_traced(schedule, logger, options_.trace, "", write_errors_);
    trace_failed_ = !write_errors_.empty();
    return outcome;
  }

  /// Collects write errors instead of throwing, so that the result of the run is still reported.
  template <class Write>
  static void try_write(std::vector<std::string>& write_errors, Write&& write) {
    try {
      write();
    } catch (const std::runtime_error& error) {
      write_errors.emplace_back(error.what());
    }
  }

  testkit::chaos::run_result run_with_report(const chaos_plan& schedule,
                                             const testkit::chaos::event_logger& logger) {
    string_sink buffer;
    trace::recorder recorder(buffer);
    auto outcome = schedule.run(logger, &recorder);
    recorder.flush();
    const auto header = header_of(schedule, "");
    if (!options_.trace.empty())
      try_write(write_errors_, [&] {
        trace::file_sink file(options_.trace, header);
        file.write(buffer.records());
        flush_or_throw(file);
      });
    trace_failed_ = !write_errors_.empty();
    try_write(write_errors_, [&] {
      write_html_report(trace::format_file(header, buffer.records()),
                        options_.trace.empty() ? header.scenario : options_.trace, options_.html);
      app::print("wrote {}\n", options_.html);
    });
    return outcome;
  }

  /// Runs the schedule even if the trace file cannot be opened.
  testkit::chaos::run_result run_traced(const chaos_plan& schedule,
                                        const testkit::chaos::event_logger& logger, const std::string& path,
                                        const std::string& selection,
                                        std::vector<std::string>& write_errors) {
    std::optional<trace::file_sink> file_sink;
    try_write(write_errors, [&] { file_sink.emplace(path, header_of(schedule, selection)); });
    if (!file_sink)
      return schedule.run(logger, nullptr);
    trace::recorder recorder(*file_sink);
    auto outcome = schedule.run(logger, &recorder);
    recorder.flush();
    try_write(write_errors, [&] { flush_or_throw(*file_sink); });
    return outcome;
  }

  /// Replays the failed run with event logging, which is too costly to enable for every run.
  void report(const chaos_plan& schedule, const testkit::chaos::run_result& outcome,
              const std::string& selection) {
    std::deque<std::string> lines;
    const auto keep_last = [&](instant time, const std::string& text) {
      lines.push_back(fmt::format("  {:.6f} {}", seconds_since_start(time), text));
      if (lines.size() > max_recent_events)
        lines.pop_front();
    };
    const bool trace_requested = !options_.trace.empty();
    failure_artifacts artifacts;
    std::vector<std::string> write_errors;
    if (subject_.has_shards || (selection.empty() && ++reports_ > max_failure_reports)) {
      schedule.run(keep_last, nullptr);
    } else if (trace_requested && options_.runs == 1 && selection.empty()) {
      artifacts.trace = trace_failed_ ? "" : options_.trace;
      schedule.run(keep_last, nullptr); // the first run already wrote the trace
    } else if (trace_requested) {
      artifacts.trace = trace_path_for_seed(options_.trace, schedule.seed);
      run_traced(schedule, keep_last, artifacts.trace, selection, write_errors);
    } else {
      trace::ring_sink buffer(failure_trace_bytes);
      trace::recorder recorder(buffer);
      schedule.run(keep_last, &recorder);
      try_write(write_errors, [&] {
        artifacts.trace =
            write_failure_trace(buffer, header_of(schedule, selection), selection.empty() ? "" : "-small");
      });
    }
    if (!write_errors.empty())
      artifacts.trace.clear();
    else if (!artifacts.trace.empty())
      try_write(write_errors, [&] { artifacts.report = write_html_report_for(artifacts.trace); });
    artifacts.replay = replay_command(schedule.seed, selection);
    artifacts.recent_events = fmt::format("{}", fmt::join(lines, "\n"));
    artifacts.write_errors = fmt::format("{}", fmt::join(write_errors, "; "));
    console_.line(describe_failure(schedule.seed, schedule.description, outcome, artifacts));
  }

  std::string replay_command(std::uint64_t seed, const std::string& selection) const {
    auto text = fmt::format("{} chaos --seed {} --runs 1", app::program_name(), seed);
    if (options_.fault_phase_s > 0)
      text += fmt::format(" --for {}", options_.fault_phase_s);
    text += subject_.replay_arguments;
    if (!options_.faults.empty())
      text += fmt::format(" --faults {}", fmt::join(options_.faults, ","));
    const auto& keep = selection.empty() ? options_.keep : selection;
    return keep.empty() ? text : fmt::format("{} --keep {}", text, keep);
  }

  void shrink(std::uint64_t seed) {
    const auto whole = schedule_of(seed);
    const auto rerun = [&](const testkit::chaos::selection& part) {
      return whole.keep(part).run(nullptr, nullptr).violated_invariant();
    };
    const auto result = testkit::chaos::shrink(whole.items, failed_.at(seed), rerun, options_.shrink_reruns);
    const auto schedule = whole.keep(result.items);
    console_.line(fmt::format("seed {} shrunk in {} reruns{}; faults: {}, requests: {}{}", seed,
                              result.reruns, result.is_minimal ? "" : " (may not be minimal)",
                              result.items.faults.size(), result.items.requests.size(),
                              schedule.list_items()));
    report(schedule, schedule.run(nullptr, nullptr), result.items.text());
  }

  void print_totals(std::chrono::steady_clock::duration wall_time) {
    const auto& sum = totals_.sum;
    std::string faults;
    for (const auto& [kind, count] : totals_.faults)
      faults += fmt::format("{}{} {}", faults.empty() ? "" : ", ", count, kind);
    const auto real_seconds = std::chrono::duration<double>(wall_time).count();
    app::print(
        "{} from seed {}: {} failed\n{} requests answered, {} {}; {} entries "
        "committed, {} of them membership changes\n{} messages, {} Raft steps, {} terms; faults: {}\nlongest "
        "recovery {:.3f} s; {:.0f} s of virtual time in {:.1f} s ({:.0f} times real time)\n",
        app::pluralize(totals_.runs, "run"), first_seed_, failed_.size(), sum.completed, sum.abandoned,
        subject_.unanswered_label, sum.committed, sum.member_changes, sum.messages, sum.steps, sum.terms,
        faults.empty() ? "none" : faults, in_seconds(sum.recovery_time), in_seconds(sum.elapsed),
        real_seconds, in_seconds(sum.elapsed) / std::max(real_seconds, 1e-9));
    if (subject_.has_shards)
      app::print("{} moves completed, {} cancelled\n", sum.completed_moves, sum.cancelled_moves);
  }

  chaos_options options_;
  chaos_subject subject_;
  testkit::chaos::schedule_options constraints_;
  terminal console_;
  std::uint64_t first_seed_ = 0;
  std::vector<std::string> write_errors_; ///< single run only
  bool trace_failed_ = false;             ///< single run only
  std::size_t reports_ = 0;
  totals totals_;
  std::map<std::uint64_t, std::string> failed_; ///< seed -> violated invariant
};

} // namespace

CLI::App& add_chaos_subcommand(CLI::App& program, chaos_options& options, const chaos_help& help) {
  auto& app = *app::add_subcommand(program, "chaos",
                                   "Runs and checks random clusters, workloads and faults on virtual time");
  app.footer(fmt::format("Example: {}\nExit status: 0 if all invariants held, 1 for a violation, 2 if the "
                         "runs were inconclusive, for bad "
                         "input or for a write error, "
                         "130 if interrupted.",
                         help.example));
  app.add_option("--seed", options.seed, "Seed of the first run; incremented for each further run")
      ->check(app::uint64_validator());
  app.add_option("--runs", options.runs, "Number of runs")
      ->check(CLI::Range(std::size_t{1}, std::size_t{10'000'000}))
      ->capture_default_str();
  app.add_option("--jobs", options.jobs,
                 fmt::format("Number of parallel runs (default: {})", help.default_jobs))
      ->check(CLI::Range(std::size_t{1}, std::size_t{256}));
  app.add_option("--for", options.fault_phase_s,
                 fmt::format("Length of the fault phase, on virtual time (default: random, {})",
                             help.default_seconds))
      ->check(app::seconds_validator(0.001, 86'400.0));
  app.add_option(
         "--faults", options.faults,
         fmt::format("Inject only these faults: {}{}", fmt::join(help.faults, ", "), help.more_faults))
      ->type_name("NAME")
      ->delimiter(',');
  app.add_option("--max-failures", options.max_failures, "Stop after this many failed runs")
      ->check(CLI::Range(std::size_t{1}, std::size_t{10'000'000}))
      ->capture_default_str();
  app.add_flag("--shrink", options.shrink,
               "Shrink the first failed run to a minimal set of faults and requests");
  app.add_option("--shrink-reruns", options.shrink_reruns, "Maximum number of runs for --shrink")
      ->capture_default_str();
  app.add_option("--keep", options.keep,
                 "Run only these schedule items, as printed by --shrink: f0,f3-7,r12 or none")
      ->type_name("ITEMS");
  app.add_option("--trace", options.trace,
                 "Write the trace of a single run, or of each failed run, for troupe-trace. With several "
                 "runs or --shrink, the seed is added to the file name. Failed runs also get an HTML report. "
                 "By default, their traces go to the temporary directory")
      ->type_name("FILE");
  app.add_option("--html", options.html, "Write an HTML report of a single run")->type_name("FILE");
  app.add_flag("--verbose", options.verbose, "Print every event");
  return app;
}

void validate_outputs(const chaos_options& options, const std::string& history) {
  if (!history.empty() && options.runs != 1)
    throw usage_error("--history requires --runs 1");
  if (!options.html.empty() && options.runs != 1)
    throw usage_error("--html requires --runs 1");
  app::reject_duplicate_outputs({history, options.trace, options.html});
  reject_stdout(options.html, "report");
  reject_stdout(history, "history");
  reject_stdout(options.trace, "trace");
  const bool has_seeds_in_names = options.runs > 1 || options.shrink;
  if (has_seeds_in_names)
    require_writable_parent(options.trace);
  app::prepare_outputs({has_seeds_in_names ? "" : options.trace, options.html, history});
}

int run_chaos_session(const chaos_options& options, chaos_subject subject) {
  validate_outputs(options, subject.history);
  try {
    return chaos_session(options, std::move(subject)).run();
  } catch (const std::invalid_argument& error) {
    throw usage_error(error.what());
  }
}

} // namespace troupe::sim
