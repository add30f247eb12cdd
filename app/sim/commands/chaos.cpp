#include "app/sim/commands/chaos.hpp"

#include "actors/runtime/loop_scheduler.hpp"
#include "app/sim/commands/runner.hpp"
#include "app/sim/options.hpp"
#include "app/sim/reports/chaos_report.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/sim/reports/terminal.hpp"
#include "app/sim/system/parallel.hpp"
#include "app/sim/system/stop_signal.hpp"
#include "app/version.hpp"
#include "testkit/cluster/chaos/shrink.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <random>

namespace troupe::sim {

namespace {

/// Number of events that a failure report shows before the violation.
constexpr std::size_t max_recent_events = 30;

struct chaos_options {
  std::optional<std::uint64_t> seed;
  std::size_t runs = 100;
  std::size_t jobs = 1;
  double fault_phase_s = 0; ///< seconds
  std::vector<std::string> faults;
  std::string keep;
  std::string read_consistency;
  std::string trace;   ///< output path
  std::string html;    ///< output path; single run only
  std::string history; ///< output path; single run only
  std::size_t max_failures = 10;
  bool shrink = false;
  bool durable = false;
  bool server = false;
  std::size_t shards = 0; ///< 0: a cluster without shards
  std::size_t shrink_reruns = 2'000;
  bool verbose = false;
  sim::options processes; ///< what `add_replica_options` fills in
};

/// Statistics summed over all runs.
struct totals {
  std::size_t runs = 0;
  std::size_t answered = 0;
  std::size_t abandoned = 0;
  std::uint64_t steps = 0;
  std::uint64_t messages = 0;
  std::uint64_t terms = 0;
  std::uint64_t committed = 0;
  std::uint64_t member_changes = 0;
  std::uint64_t completed_moves = 0;
  std::uint64_t cancelled_moves = 0;
  std::map<std::string, std::size_t> faults;
  duration elapsed{0};
  duration longest_recovery{0};

  void add(const testkit::chaos::schedule& schedule, const testkit::chaos::run_result& outcome) {
    ++runs;
    answered += outcome.completed;
    abandoned += outcome.abandoned;
    steps += outcome.steps;
    messages += outcome.messages;
    terms += outcome.terms;
    committed += outcome.committed;
    member_changes += outcome.member_changes;
    completed_moves += outcome.completed_moves;
    cancelled_moves += outcome.cancelled_moves;
    elapsed += outcome.elapsed;
    longest_recovery = std::max(longest_recovery, outcome.recovery_time);
    for (const auto& fault : schedule.faults)
      ++faults[std::string(to_string(fault.kind))];
  }
};

/// Uses the same time origin as schedules, traces and HTML reports.
double seconds_since_start(instant time) { return in_seconds(time - actors::virtual_epoch); }

/// The help for --faults, with only those that this program takes.
std::string describe_faults(bool is_server) {
  std::vector<std::string_view> names;
  for (std::size_t number = 0; number < testkit::chaos::fault_kind_count; ++number)
    if (const auto kind = static_cast<testkit::chaos::fault_kind>(number); is_server || !is_server_only(kind))
      names.push_back(to_string(kind));
  return fmt::format(
      "Inject only these faults: {}{}", fmt::join(names, ", "),
      is_server
          ? ""
          : ". disk-error and small-disk need --durable. With --replica: loss, delay, reorder, partition, "
            "pause and kill (for good), which are the default, and crash (with a restart) and duplicate");
}

void add_chaos_options(CLI::App& app, chaos_options& options) {
  // Both programs parse all options, so that each can explain those of the other. An empty group is hidden.
  const auto* const for_servers = options.server ? "Options" : "";
  const auto* const for_replicas = options.server ? "" : "Options";
  app.footer(fmt::format("Example: {}\nExit status: 0 if all invariants held, 1 for a violation, 2 for bad "
                         "input or a write error, "
                         "130 if interrupted.",
                         options.server ? "troupe-server-tools chaos --runs 20 --faults crash,partition"
                                        : "troupe-sim chaos --replica ./3700kvstore --runs 20 --shrink"));
  app.add_option("--seed", options.seed, "Seed of the first run; incremented for each further run")
      ->check(app::uint64_validator());
  app.add_option("--runs", options.runs, "Number of runs")
      ->check(CLI::Range(std::size_t{1}, std::size_t{10'000'000}))
      ->capture_default_str();
  app.add_option("--jobs", options.jobs,
                 fmt::format("Number of parallel runs (default: 1{})",
                             options.server ? "" : "; with --replica, one per core, up to 8"))
      ->check(CLI::Range(std::size_t{1}, std::size_t{256}));
  app.add_option("--for", options.fault_phase_s,
                 fmt::format("Length of the fault phase, on virtual time (default: random, {})",
                             options.server ? "2 to 12, or 2 to 7 with --shards"
                                            : "2 to 20, or 8 to 16 with --replica"))
      ->check(app::seconds_validator(0.001, 86'400.0));
  app.add_option("--faults", options.faults, describe_faults(options.server))
      ->type_name("NAME")
      ->delimiter(',');
  if (!options.server)
    add_replica_options(app, options.processes);
  app.add_flag("--server")->group(""); // `scripts/run chaos --server` passes it on
  app.add_option("--shards", options.shards, "Run this many shards, and move slots between them")
      ->check(CLI::Range(std::size_t{2}, std::size_t{8}))
      ->group(for_servers);
  app.add_option("--read-consistency", options.read_consistency,
                 "Keep this setting throughout (default: random, and changed under load)")
      ->check(CLI::IsMember({"quorum", "lease"}))
      ->group(for_servers);
  app.add_flag("--durable", options.durable,
               "Store logs on simulated disks that lose unsynced data and can crash during a write")
      ->group(for_replicas);
  app.add_option("--max-failures", options.max_failures, "Stop after this many failed runs")
      ->check(CLI::Range(std::size_t{1}, std::size_t{10'000'000}))
      ->capture_default_str();
  app.add_flag("--shrink", options.shrink,
               "Shrink the first failed run to a minimal set of faults and requests");
  app.add_option("--shrink-reruns", options.shrink_reruns, "Maximum number of runs for --shrink")
      ->capture_default_str();
  app.add_option("--shrink-trials", options.shrink_reruns)->group(""); // the spelling of 0.4.0
  app.add_option("--keep", options.keep,
                 "Run only these schedule items, as printed by --shrink: f0,f3-7,r12 or none")
      ->type_name("ITEMS");
  app.add_option("--history", options.history,
                 "Write the client history of a single run, for troupe-check history. Covers the keys that "
                 "are accessed only by get, put, append, cas and delete")
      ->type_name("FILE")
      ->group(for_replicas);
  app.add_option("--trace", options.trace,
                 "Write the trace of a single run, or of each failed run, for troupe-trace. With several "
                 "runs or --shrink, the seed is added to the file name. Failed runs also get an HTML report. "
                 "By default, their traces go to the temporary directory")
      ->type_name("FILE");
  app.add_option("--html", options.html, "Write an HTML report of a single run")->type_name("FILE");
  app.add_flag("--verbose", options.verbose, "Print every event");
}

void validate_chaos_options(const chaos_options& options) {
  if (!options.history.empty() && options.runs != 1)
    throw usage_error("--history requires --runs 1");
  if (!options.history.empty() && options.server)
    throw usage_error("--history is not available for servers");
  if (options.shards > 0 && !(options.trace.empty() && options.html.empty()))
    throw usage_error("--trace and --html cannot be combined with --shards; use --verbose");
  if (!options.html.empty() && options.runs != 1)
    throw usage_error("--html requires --runs 1");
  app::reject_duplicate_outputs({options.history, options.trace, options.html});
  reject_stdout(options.html, "report");
  reject_stdout(options.history, "history");
  reject_stdout(options.trace, "trace");
  if (options.runs == 1 && !options.shrink)
    require_writable(options.trace);
  else
    require_writable_parent(options.trace); // the names will have the seeds
  require_writable(options.html);
  require_writable(options.history);
}

class chaos_session {
 public:
  chaos_session(chaos_options options, const testkit::chaos::target& target, const schedule_runner& runner)
      : options_(std::move(options)), runner_(runner), console_(options_.runs) {
    for (const auto& name : options_.faults) {
      const auto kind = testkit::chaos::parse_fault_kind(name);
      if (is_server_only(kind) && !options_.server)
        throw app::server_tools_error("--faults " + name, "chaos");
      const bool needs_disk =
          kind == testkit::chaos::fault_kind::disk_error || kind == testkit::chaos::fault_kind::small_disk;
      if (needs_disk && !options_.durable && !options_.server)
        throw usage_error(fmt::format("--faults {} requires --durable", name));
      schedule_options_.faults.insert(kind);
    }
    schedule_options_.target = &target;
    schedule_options_.fault_phase =
        std::chrono::duration_cast<duration>(std::chrono::duration<double>(options_.fault_phase_s));
    schedule_options_.durable = options_.durable;
    schedule_options_.read_consistency = options_.read_consistency;
    schedule_options_.shards = options_.shards;
    first_seed_ = options_.seed.value_or(std::random_device{}());
  }

  int run() {
    const stop_signal stop(stop_signal::on_second_signal::exit_immediately);
    const auto start_time = std::chrono::steady_clock::now();
    parallel_for(options_.runs, options_.jobs, [&](std::size_t run_index) {
      run_seed(first_seed_ + run_index);
      const std::lock_guard lock(mutex_);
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
    if (interrupted)
      fmt::print("interrupted after {} of {}\n", totals_.runs, app::pluralize(options_.runs, "run"));
    else if (totals_.runs < options_.runs)
      fmt::print("stopped after {} (--max-failures)\n", app::pluralize(failed_.size(), "failure"));
    std::fflush(stdout);
    for (const auto& error : write_errors_)
      console_.line(fmt::format("{}: {}", app::program_name(), error));
    if (!failed_.empty())
      return 1;
    if (!write_errors_.empty())
      return 2;
    return interrupted ? 130 : 0;
  }

 private:
  testkit::chaos::schedule schedule_of(std::uint64_t seed) const {
    auto schedule = testkit::chaos::generate_schedule(seed, schedule_options_);
    if (!options_.server)
      schedule.setup.raft.replication = options_.processes.replication;
    if (!options_.keep.empty())
      testkit::chaos::apply_selection(schedule, options_.keep);
    return schedule;
  }

  void run_seed(std::uint64_t seed) {
    const auto schedule = schedule_of(seed);
    testkit::chaos::event_logger logger;
    if (options_.verbose)
      logger = [&](instant time, const std::string& text) {
        console_.line(fmt::format("{:.6f} {}", seconds_since_start(time), text));
      };
    const auto outcome = run_with_outputs(schedule, logger);
    {
      const std::lock_guard lock(mutex_);
      totals_.add(schedule, outcome);
      if (!outcome.passed())
        failed_.emplace(seed, outcome.violated_invariant());
    }
    if (!options_.history.empty())
      try_write(write_errors_, [&] { write_history(outcome.history, options_.history); });
    if (options_.verbose)
      console_.line(fmt::format("seed {}: hash {:016x}, {} Raft steps", seed, outcome.hash, outcome.steps));
    if (!outcome.passed())
      report(schedule, outcome, "");
    console_.count(outcome.passed());
  }

  trace::header header_of(const testkit::chaos::schedule& schedule, const std::string& selection) const {
    return {.program = std::string(app::version),
            .mode = "virtual",
            .scenario = "chaos",
            .seed = schedule.seed,
            .command = replay_command(schedule.seed, selection),
            .replica = "",
            .replicas = schedule.setup.replicas,
            .start_time = actors::virtual_epoch};
  }

  testkit::chaos::run_result run_with_outputs(const testkit::chaos::schedule& schedule,
                                              const testkit::chaos::event_logger& logger) {
    if (!options_.html.empty())
      return run_with_report(schedule, logger);
    if (options_.trace.empty() || options_.runs != 1)
      return runner_(schedule, logger, nullptr);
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

  testkit::chaos::run_result run_with_report(const testkit::chaos::schedule& schedule,
                                             const testkit::chaos::event_logger& logger) {
    memory_sink buffer;
    trace::recorder recorder(buffer);
    auto outcome = runner_(schedule, logger, &recorder);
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
      write_html_report(format(header) + trace::print(buffer.records()),
                        options_.trace.empty() ? header.scenario : options_.trace, options_.html);
      fmt::print("wrote {}\n", options_.html);
    });
    return outcome;
  }

  /// Runs the schedule even if the trace file cannot be opened.
  testkit::chaos::run_result run_traced(const testkit::chaos::schedule& schedule,
                                        const testkit::chaos::event_logger& logger, const std::string& path,
                                        const std::string& selection,
                                        std::vector<std::string>& write_errors) {
    std::optional<trace::file_sink> file_sink;
    try_write(write_errors, [&] { file_sink.emplace(path, header_of(schedule, selection)); });
    if (!file_sink)
      return runner_(schedule, logger, nullptr);
    trace::recorder recorder(*file_sink);
    auto outcome = runner_(schedule, logger, &recorder);
    recorder.flush();
    try_write(write_errors, [&] { flush_or_throw(*file_sink); });
    return outcome;
  }

  /// Replays the failed run with event logging, which is too costly to enable for every run.
  void report(const testkit::chaos::schedule& schedule, const testkit::chaos::run_result& outcome,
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
    if (options_.shards > 0 || (selection.empty() && ++reports_ > max_failure_reports)) {
      runner_(schedule, keep_last, nullptr);
    } else if (trace_requested && options_.runs == 1 && selection.empty()) {
      artifacts.trace = trace_failed_ ? "" : options_.trace;
      runner_(schedule, keep_last, nullptr); // the first run already wrote the trace
    } else if (trace_requested) {
      artifacts.trace = trace_path_for_seed(options_.trace, schedule.seed);
      run_traced(schedule, keep_last, artifacts.trace, selection, write_errors);
    } else {
      trace::ring_sink buffer(failure_trace_bytes);
      trace::recorder recorder(buffer);
      runner_(schedule, keep_last, &recorder);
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
    console_.line(describe_failure(schedule, outcome, artifacts));
  }

  std::string replay_command(std::uint64_t seed, const std::string& selection) const {
    auto text = fmt::format("{} chaos --seed {} --runs 1", app::program_name(), seed);
    if (options_.fault_phase_s > 0)
      text += fmt::format(" --for {}", options_.fault_phase_s);
    if (options_.shards > 0)
      text += fmt::format(" --shards {}", options_.shards);
    if (!options_.read_consistency.empty())
      text += " --read-consistency " + options_.read_consistency;
    if (options_.durable)
      text += " --durable";
    text += app::replication_argument(options_.processes.replication);
    if (!options_.faults.empty())
      text += fmt::format(" --faults {}", fmt::join(options_.faults, ","));
    const auto& keep = selection.empty() ? options_.keep : selection;
    return keep.empty() ? text : fmt::format("{} --keep {}", text, keep);
  }

  void shrink(std::uint64_t seed) {
    const auto& invariant = failed_.at(seed);
    const auto result = testkit::chaos::shrink(
        schedule_of(seed), invariant,
        [this](const testkit::chaos::schedule& schedule) {
          return runner_(schedule, nullptr, nullptr).violated_invariant();
        },
        options_.shrink_reruns);
    const auto& schedule = result.schedule;
    std::string text = fmt::format("seed {} shrunk in {} reruns{}; faults: {}, requests: {}\n", seed,
                                   result.reruns, result.is_minimal ? "" : " (may not be minimal)",
                                   schedule.faults.size(), schedule.requests.size());
    for (const auto& fault : schedule.faults)
      text += fmt::format("  {}\n", testkit::chaos::describe(fault));
    for (const auto& request : schedule.requests)
      text += fmt::format("  {}\n", testkit::chaos::describe(schedule, request));
    text.pop_back();
    console_.line(text);
    report(schedule, runner_(schedule, nullptr, nullptr), testkit::chaos::selection_of(schedule));
  }

  void print_totals(std::chrono::steady_clock::duration wall_time) {
    std::string faults;
    for (const auto& [kind, count] : totals_.faults)
      faults += fmt::format("{}{} {}", faults.empty() ? "" : ", ", count, kind);
    const auto real_seconds = std::chrono::duration<double>(wall_time).count();
    fmt::print(
        "{} from seed {}: {} failed\n{} requests answered, {} {}; {} entries "
        "committed, {} of them membership changes\n{} messages, {} Raft steps, {} terms; faults: {}\nlongest "
        "recovery {:.3f} s; {:.0f} s of virtual time in {:.1f} s ({:.0f} times real time)\n",
        app::pluralize(totals_.runs, "run"), first_seed_, failed_.size(), totals_.answered, totals_.abandoned,
        options_.server ? "failed or timed out" : "abandoned by non-retrying clients", totals_.committed,
        totals_.member_changes, totals_.messages, totals_.steps, totals_.terms,
        faults.empty() ? "none" : faults, in_seconds(totals_.longest_recovery), in_seconds(totals_.elapsed),
        real_seconds, in_seconds(totals_.elapsed) / std::max(real_seconds, 1e-9));
    if (options_.shards > 0)
      fmt::print("{} moves completed, {} cancelled\n", totals_.completed_moves, totals_.cancelled_moves);
  }

  chaos_options options_;
  const schedule_runner& runner_;
  terminal console_;
  testkit::chaos::schedule_options schedule_options_;
  std::uint64_t first_seed_ = 0;
  std::vector<std::string> write_errors_; ///< single run only
  bool trace_failed_ = false;             ///< single run only
  std::atomic<std::size_t> reports_ = 0;
  std::mutex mutex_; ///< guards the members below
  totals totals_;
  std::map<std::uint64_t, std::string> failed_; ///< seed -> violated invariant
};

/// `chaos --replica` has the options of this command, but its runs and reports are those of scenarios.
int run_with_processes(const CLI::App& command, const chaos_options& given) {
  constexpr std::size_t max_runs = 100'000;
  constexpr double max_seconds = 600;
  for (const auto* name : {"--keep", "--shrink-reruns", "--shrink-trials"})
    if (command.count(name) > 0)
      throw usage_error(fmt::format("{} cannot be combined with --replica", name));
  if (!given.trace.empty() && given.runs != 1)
    throw usage_error("--trace requires --runs 1 with --replica; failed runs leave a trace by themselves");
  if (given.runs > max_runs || given.fault_phase_s > max_seconds)
    throw usage_error(
        fmt::format("with --replica, the limits are --runs {} and --for {}", max_runs, max_seconds));
  auto opts = given.processes;
  opts.scenarios = {"chaos"};
  opts.mode = run_mode::virtual_processes;
  opts.seed = given.seed;
  opts.runs = given.runs;
  opts.jobs = given.jobs;
  opts.durable = given.durable;
  opts.verbose = given.verbose;
  opts.trace = given.trace;
  opts.html = given.html;
  opts.history = given.history;
  opts.shrink = given.shrink;
  opts.max_failures = given.max_failures;
  set_chaos_options(opts, given.fault_phase_s, given.faults);
  complete_replica_options(command, opts);
  return simulate(opts);
}

} // namespace

void add_chaos_command(CLI::App& app, int& status, const testkit::chaos::target* server,
                       const schedule_runner& runner) {
  const auto arguments = std::make_shared<chaos_options>();
  auto* command =
      app.add_subcommand("chaos", "Runs and checks random clusters, workloads and faults on virtual time");
  arguments->server = server != nullptr;
  add_chaos_options(*command, *arguments);
  command->callback([command, arguments, server, runner, &status] {
    for (const auto* name : {"--server", "--shards", "--read-consistency"})
      if (!server && command->count(name) > 0)
        throw app::server_tools_error(name, "chaos");
    const auto& target = server ? *server : testkit::chaos::replica_target();
    validate_chaos_options(*arguments);
    if (!arguments->processes.replica_argument.empty()) {
      status = run_with_processes(*command, *arguments);
      return;
    }
    for (const auto* name : {"--transport", "--shrink-time"})
      if (!server && command->count(name) > 0)
        throw usage_error(fmt::format("{} requires --replica", name));
    try {
      status = chaos_session(*arguments, target, runner).run();
    } catch (const std::invalid_argument& error) {
      throw usage_error(error.what());
    }
  });
}

} // namespace troupe::sim
