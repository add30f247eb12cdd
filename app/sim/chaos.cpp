#include "app/sim/chaos.hpp"

#include "actors/runtime/loop.hpp"
#include "app/sim/chaos_report.hpp"
#include "app/sim/crew.hpp"
#include "app/sim/options.hpp"
#include "app/sim/page_file.hpp"
#include "app/sim/stop_signal.hpp"
#include "app/sim/terminal.hpp"
#include "app/version.hpp"
#include "testkit/check/history/write.hpp"
#include "testkit/cluster/chaos/shrink.hpp"

#include <cerrno>
#include <cstring>
#include <deque>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fstream>
#include <map>
#include <random>

namespace troupe::sim {

namespace {

/// Number of events that a failure report shows before the violation.
constexpr std::size_t last_moments = 30;

struct chaos_options {
  std::optional<std::uint64_t> seed;
  std::size_t runs = 100;
  std::size_t jobs = 1;
  double storm = 0; ///< seconds
  std::vector<std::string> faults;
  std::string keep;
  std::string trace;   ///< output path
  std::string html;    ///< output path; single run only
  std::string history; ///< output path; single run only
  std::size_t max_failures = 10;
  bool shrink = false;
  bool durable = false;
  std::size_t shrink_trials = 2'000;
  bool verbose = false;
};

/// Statistics summed over all runs.
struct totals {
  std::size_t runs = 0;
  std::size_t answered = 0;
  std::size_t given_up = 0;
  std::uint64_t steps = 0;
  std::uint64_t messages = 0;
  std::uint64_t terms = 0;
  std::uint64_t committed = 0;
  std::uint64_t member_changes = 0;
  std::map<std::string, std::size_t> faults;
  duration took{0};
  duration longest_recovery{0};

  void add(const chaos::schedule& s, const chaos::outcome& o) {
    ++runs;
    answered += o.answered;
    given_up += o.given_up;
    steps += o.steps;
    messages += o.messages;
    terms += o.terms;
    committed += o.committed;
    member_changes += o.member_changes;
    took += o.took;
    longest_recovery = std::max(longest_recovery, o.recovery);
    for (const auto& f : s.faults)
      ++faults[std::string(to_string(f.kind))];
  }
};

/// Uses the same time origin as schedules, traces and HTML reports.
double since_begin(instant t) { return in_seconds(t - actors::virtual_begin); }

void add_chaos_options(CLI::App& app, chaos_options& o) {
  app.footer("Exit status: 0 if all invariants held, 1 for a violation, 2 for bad input or a write error, "
             "130 if interrupted.");
  app.add_option("--seed", o.seed, "Seed of the first run; incremented for each further run")
      ->check(app::whole_number_check());
  app.add_option("--runs", o.runs, "Number of runs")
      ->check(CLI::Range(std::size_t{1}, std::size_t{10'000'000}))
      ->capture_default_str();
  app.add_option("--jobs", o.jobs, "Number of parallel runs")
      ->check(CLI::Range(std::size_t{1}, std::size_t{256}))
      ->capture_default_str();
  app.add_option("--for", o.storm,
                 "Length of the fault phase in seconds of virtual time (default: random, 2 to 20)")
      ->check(app::seconds_check(0.001, 86'400.0));
  app.add_option("--faults", o.faults,
                 "Inject only these faults: crash, pause, partition, one-way, loss, duplicate, delay, "
                 "throttle, transfer, slow-disk, "
                 "membership, and with --durable disk-error")
      ->delimiter(',');
  app.add_flag("--durable", o.durable,
               "Store logs on simulated disks that lose unsynced data and can crash during a write");
  app.add_option("--max-failures", o.max_failures, "Stop after this many failed runs")
      ->check(CLI::Range(std::size_t{1}, std::size_t{10'000'000}))
      ->capture_default_str();
  app.add_flag("--shrink", o.shrink, "Shrink the first failed run to a minimal set of faults and requests");
  app.add_option("--shrink-trials", o.shrink_trials, "Maximum number of runs for --shrink")
      ->capture_default_str();
  app.add_option("--keep", o.keep,
                 "Run only these schedule items, as printed by --shrink: f0,f3-7,r12 or none");
  app.add_option("--history", o.history,
                 "Write the client history of a single run, for troupe-check history. Covers the keys that "
                 "are accessed only by get, put, append, cas and delete");
  app.add_option("--trace", o.trace,
                 "Write the trace of a single run, or of each failed run, for troupe-trace. With several "
                 "runs or --shrink, the seed is added to the file name. Failed runs also get an HTML report. "
                 "By default, their traces go to the temporary directory");
  app.add_option("--html", o.html, "Write an HTML report of a single run");
  app.add_flag("--verbose", o.verbose, "Print every event");
}

void validate_chaos_options(const chaos_options& o) {
  if (!o.history.empty() && o.runs != 1)
    throw usage_error("--history requires --runs 1");
  if (!o.html.empty() && o.runs != 1)
    throw usage_error("--html requires --runs 1");
  app::refuse_to_mix({o.history, o.trace, o.html});
  refuse_dash(o.html, "report");
  refuse_dash(o.history, "history");
  refuse_dash(o.trace, "trace");
  require_folder_of(o.trace);
  require_writable(o.html);
  require_writable(o.history);
}

class chaos_session {
 public:
  chaos_session(chaos_options o, const player& play)
      : options_(std::move(o)), play_(play), screen_(options_.runs) {
    for (const auto& word : options_.faults)
      wishes_.faults.insert(chaos::fault_kind_of(word));
    if (wishes_.faults.contains(chaos::fault_kind::broken_disk) && !options_.durable)
      throw usage_error("--faults disk-error requires --durable");
    wishes_.storm = std::chrono::duration_cast<duration>(std::chrono::duration<double>(options_.storm));
    wishes_.durable = options_.durable;
    first_seed_ = options_.seed.value_or(std::random_device{}());
  }

  int run() {
    const stop_signal stop(stop_signal::second::ends_at_once);
    const auto begun = std::chrono::steady_clock::now();
    side_by_side(options_.runs, options_.jobs, [&](std::size_t number) {
      play_one(first_seed_ + number);
      const std::lock_guard lock(mutex_);
      return failed_.size() < options_.max_failures && !told_to_stop(stop.descriptor());
    });
    const bool interrupted = told_to_stop(stop.descriptor());
    const auto real = std::chrono::steady_clock::now() - begun;
    if (options_.shrink && failed_.empty())
      screen_.line("no run failed: nothing to shrink");
    else if (options_.shrink)
      shrink(failed_.begin()->first);
    print_totals(real);
    if (interrupted)
      fmt::print("interrupted after {} of {}\n", totals_.runs, app::counted(options_.runs, "run"));
    else if (totals_.runs < options_.runs)
      fmt::print("stopped after {} (--max-failures)\n", app::counted(failed_.size(), "failure"));
    std::fflush(stdout);
    for (const auto& why : unwritten_)
      screen_.line(fmt::format("troupe-sim: {}", why));
    if (!failed_.empty())
      return 1;
    if (!unwritten_.empty())
      return 2;
    return interrupted ? 130 : 0;
  }

 private:
  chaos::schedule schedule_of(std::uint64_t seed) const {
    auto s = chaos::draw(seed, wishes_);
    if (!options_.keep.empty())
      chaos::keep(s, options_.keep);
    return s;
  }

  void play_one(std::uint64_t seed) {
    const auto s = schedule_of(seed);
    chaos::teller tell;
    if (options_.verbose)
      tell = [&](instant t, const std::string& text) {
        screen_.line(fmt::format("{:.6f} {}", since_begin(t), text));
      };
    auto outcome = play_as_wished(s, tell);
    {
      const std::lock_guard lock(mutex_);
      totals_.add(s, outcome);
      if (!outcome.passed())
        failed_.emplace(seed, outcome.rule());
    }
    if (!options_.history.empty())
      attempt(unwritten_, [&] { write_history(outcome.history); });
    if (options_.verbose)
      screen_.line(fmt::format("seed {}: hash {:016x}, {} Raft steps", seed, outcome.hash, outcome.steps));
    if (!outcome.passed())
      report(s, outcome, "");
    screen_.count(outcome.passed());
  }

  trace::header header_of(const chaos::schedule& s, const std::string& selection) const {
    return {.program = std::string(app::version),
            .mode = "virtual",
            .scenario = "chaos",
            .seed = s.seed,
            .command = replay_command(s.seed, selection),
            .replica = "",
            .replicas = s.setup.replicas,
            .began = actors::virtual_begin};
  }

  chaos::outcome play_as_wished(const chaos::schedule& s, const chaos::teller& tell) {
    if (!options_.html.empty())
      return play_for_page(s, tell);
    if (options_.trace.empty() || options_.runs != 1)
      return play_(s, tell, nullptr);
    auto outcome = play_traced(s, tell, options_.trace, "", unwritten_);
    lacks_trace_ = !unwritten_.empty();
    return outcome;
  }

  /// Collects write errors instead of throwing, so that the result of the run is still reported.
  template <class Write>
  static void attempt(std::vector<std::string>& unwritten, Write&& write) {
    try {
      write();
    } catch (const std::runtime_error& error) {
      unwritten.emplace_back(error.what());
    }
  }

  chaos::outcome play_for_page(const chaos::schedule& s, const chaos::teller& tell) {
    kept_records kept;
    trace::recorder recorder(kept);
    auto outcome = play_(s, tell, &recorder);
    recorder.flush();
    const auto head = header_of(s, "");
    if (!options_.trace.empty())
      attempt(unwritten_, [&] {
        trace::file file(options_.trace, head);
        file.take(kept.records());
        finish(file);
      });
    lacks_trace_ = !unwritten_.empty();
    attempt(unwritten_, [&] {
      write_page(format(head) + trace::print(kept.records()),
                 options_.trace.empty() ? head.scenario : options_.trace, options_.html);
    });
    return outcome;
  }

  /// Runs the schedule even if the trace file cannot be opened.
  chaos::outcome play_traced(const chaos::schedule& s, const chaos::teller& tell, const std::string& path,
                             const std::string& selection, std::vector<std::string>& unwritten) {
    std::optional<trace::file> file;
    attempt(unwritten, [&] { file.emplace(path, header_of(s, selection)); });
    if (!file)
      return play_(s, tell, nullptr);
    trace::recorder recorder(*file);
    auto outcome = play_(s, tell, &recorder);
    recorder.flush();
    attempt(unwritten, [&] { finish(*file); });
    return outcome;
  }

  void write_history(const history::operations& told) {
    std::ofstream file(options_.history);
    history::write(told, file);
    if (!file.flush())
      throw usage_error(fmt::format("{}: {}", options_.history, std::strerror(errno)));
  }

  /// Replays the failed run with event logging, which is too costly to enable for every run.
  void report(const chaos::schedule& s, const chaos::outcome& o, const std::string& selection) {
    std::deque<std::string> lines;
    const auto keep_last = [&](instant t, const std::string& text) {
      lines.push_back(fmt::format("  {:.6f} {}", since_begin(t), text));
      if (lines.size() > last_moments)
        lines.pop_front();
    };
    const bool is_wanted = !options_.trace.empty();
    failure_traces left;
    std::vector<std::string> unwritten;
    if (is_wanted && options_.runs == 1 && selection.empty()) {
      left.trace = lacks_trace_ ? "" : options_.trace;
      play_(s, keep_last, nullptr); // the first run already wrote the trace
    } else if (is_wanted) {
      left.trace = trace_of_one(options_.trace, s.seed);
      play_traced(s, keep_last, left.trace, selection, unwritten);
    } else {
      trace::ring kept(unasked_bytes);
      trace::recorder recorder(kept);
      play_(s, keep_last, &recorder);
      attempt(unwritten, [&] {
        left.trace = write_unasked(kept, header_of(s, selection), selection.empty() ? "" : "-small");
      });
    }
    if (!unwritten.empty())
      left.trace.clear();
    else if (is_wanted && !left.trace.empty())
      attempt(unwritten, [&] { left.page = write_page_beside(left.trace); });
    left.replay = replay_command(s.seed, selection);
    left.last_moments = fmt::format("{}", fmt::join(lines, "\n"));
    left.unwritten = fmt::format("{}", fmt::join(unwritten, "; "));
    screen_.line(describe_failure(s, o, left));
  }

  std::string replay_command(std::uint64_t seed, const std::string& selection) const {
    auto text = fmt::format("troupe-sim chaos --seed {} --runs 1", seed);
    if (options_.storm > 0)
      text += fmt::format(" --for {}", options_.storm);
    if (options_.durable)
      text += " --durable";
    if (!options_.faults.empty())
      text += fmt::format(" --faults {}", fmt::join(options_.faults, ","));
    const auto& keep = selection.empty() ? options_.keep : selection;
    return keep.empty() ? text : fmt::format("{} --keep {}", text, keep);
  }

  void shrink(std::uint64_t seed) {
    const auto& rule = failed_.at(seed);
    const auto result = chaos::shrink(
        schedule_of(seed), rule,
        [this](const chaos::schedule& s) { return play_(s, nullptr, nullptr).rule(); },
        options_.shrink_trials);
    const auto& s = result.schedule;
    std::string text =
        fmt::format("seed {} shrunk in {} trials{}; faults: {}, requests: {}\n", seed, result.trials,
                    result.smallest ? "" : " (may not be minimal)", s.faults.size(), s.requests.size());
    for (const auto& f : s.faults)
      text += fmt::format("  {}\n", chaos::describe(f));
    for (const auto& r : s.requests)
      text += fmt::format("  {}\n", chaos::describe(r));
    text.pop_back();
    screen_.line(text);
    report(s, play_(s, nullptr, nullptr), chaos::selection_of(s));
  }

  void print_totals(std::chrono::steady_clock::duration real) {
    std::string faults;
    for (const auto& [kind, count] : totals_.faults)
      faults += fmt::format("{}{} {}", faults.empty() ? "" : ", ", count, kind);
    const auto real_seconds = std::chrono::duration<double>(real).count();
    fmt::print(
        "{} from seed {}: {} failed\n{} requests answered, {} abandoned by non-retrying clients; {} entries "
        "committed, {} of them membership changes\n{} messages, {} Raft steps, {} terms; faults: {}\nlongest "
        "recovery {:.3f} s; {:.0f} s of virtual time in {:.1f} s ({:.0f} times real time)\n",
        app::counted(totals_.runs, "run"), first_seed_, failed_.size(), totals_.answered, totals_.given_up,
        totals_.committed, totals_.member_changes, totals_.messages, totals_.steps, totals_.terms,
        faults.empty() ? "none" : faults, in_seconds(totals_.longest_recovery), in_seconds(totals_.took),
        real_seconds, in_seconds(totals_.took) / std::max(real_seconds, 1e-9));
  }

  chaos_options options_;
  const player& play_;
  terminal screen_;
  chaos::wishes wishes_;
  std::uint64_t first_seed_ = 0;
  std::vector<std::string> unwritten_; ///< single run only
  bool lacks_trace_ = false;           ///< single run only
  std::mutex mutex_;                   ///< guards the members below
  totals totals_;
  std::map<std::uint64_t, std::string> failed_; ///< seed -> violated invariant
};

} // namespace

void add_chaos_command(CLI::App& app, int& status, const player& play) {
  const auto arguments = std::make_shared<chaos_options>();
  auto* command =
      app.add_subcommand("chaos", "Runs and checks random clusters, workloads and faults on virtual time");
  add_chaos_options(*command, *arguments);
  command->callback([arguments, play, &status] {
    validate_chaos_options(*arguments);
    try {
      status = chaos_session(*arguments, play).run();
    } catch (const std::invalid_argument& error) {
      throw usage_error(error.what());
    }
  });
}

} // namespace troupe::sim
