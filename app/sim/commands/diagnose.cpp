#include "app/sim/commands/diagnose.hpp"

#include "app/sim/commands/runner.hpp"
#include "app/sim/processes/process_cluster.hpp"
#include "app/sim/reports/diagnosis_report.hpp"
#include "app/sim/reports/failure_report.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/sim/reports/terminal.hpp"
#include "app/sim/runs/process_reruns.hpp"
#include "app/sim/system/parallel.hpp"
#include "app/sim/system/stop_signal.hpp"
#include "testkit/diagnosis/provoker.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <random>
#include <unistd.h>

namespace troupe::sim {

namespace {

using namespace std::chrono_literals;
using run_kind = diagnosis_report::run_kind;
using shared_outcome = std::shared_ptr<const process_outcome>;

constexpr int not_recognized = 2;

struct diagnose_options : options {
  bool knows_transport = false;
  std::vector<std::string> only; ///< the names of runs; empty for all
};

/// One run of a diagnosis.
struct experiment {
  std::string name;
  run_kind kind = run_kind::survey;
  std::uint64_t round = 0; ///< from 0; later rounds have other seeds
  const diagnosis::provocation* provocation = nullptr;
};

/// A finding is shown from the first of these that has it, so the short and clear ones come first.
std::vector<experiment> all_experiments() {
  constexpr std::uint64_t rounds = 2, chaos_runs = 4;
  std::vector<experiment> list;
  const auto add = [&](std::string_view name, run_kind kind, std::uint64_t round) -> experiment& {
    return list.emplace_back(
        experiment{round == 0 ? std::string(name) : fmt::format("{}-{}", name, round + 1), kind, round});
  };
  for (std::uint64_t round = 0; round < rounds; ++round)
    for (const auto& item : diagnosis::all_provocations())
      add(item.name, run_kind::provocation, round).provocation = &item;
  for (const auto* name : {"advanced-3", "advanced-4", "advanced-2", "advanced-1", "partition-4", "crash-4"})
    add(name, run_kind::course, 0);
  for (std::uint64_t round = 0; round < rounds; ++round)
    add("survey", run_kind::survey, round);
  for (std::uint64_t round = 0; round < chaos_runs; ++round)
    add("chaos", run_kind::chaos, round);
  return list;
}

class diagnoser {
 public:
  diagnoser(diagnose_options opts, const watchdog& guard, int stop_fd)
      : options_(std::move(opts)), settings_{options_.replica, guard, stop_fd} {
    report_.replica = options_.replica_argument;
    report_.seed = options_.seed.value_or(std::random_device()());
  }

  diagnosis_report run() {
    if (find_transport()) {
      survey();
      play_all();
      illustrate();
    }
    report_.is_interrupted = stop_requested(settings_.stop_fd);
    console_.end_progress();
    return std::move(report_);
  }

 private:
  /// A run that the report may show in detail.
  struct example {
    std::size_t position = 0; ///< in `experiments_`
    shared_outcome outcome;
  };

  void progress(const std::string& text) {
    if (console_.is_interactive())
      console_.show(text);
    else if (const auto now = std::chrono::steady_clock::now(); now >= next_line_) {
      console_.line(text);
      next_line_ = now + 5s;
    }
  }

  bool find_transport() {
    progress(fmt::format("starting {} (seed {})", report_.replica, report_.seed));
    std::map<std::string, std::vector<std::string_view>> failures;
    for (const auto name : transport_names) {
      if (options_.knows_transport && name != options_.transport)
        continue;
      const auto outcome = try_transport(name, settings_);
      if (stop_requested(settings_.stop_fd))
        return false;
      if (outcome && outcome->result.stats.valid_messages > 0) {
        options_.transport = report_.transport = name;
        return true;
      }
      failures[outcome ? describe_start_failure(*outcome) : "it took too long\n"].push_back(name);
    }
    for (const auto& [text, names] : failures)
      report_.start_failure += fmt::format("With the transport {}: {}", fmt::join(names, " or "), text);
    return false;
  }

  /// Recognizes the protocol. Every diagnosis does, so that a single run repeats exactly.
  void survey() {
    progress("recognizing the protocol");
    const auto positions = select([](const experiment& item) { return item.kind == run_kind::survey; });
    std::vector<std::optional<process_outcome>> outcomes(positions.size());
    parallel_for(positions.size(), options_.jobs, [&](std::size_t index) {
      outcomes[index] = play(experiments_[positions[index]]);
      return true;
    });
    std::deque<diagnosis::transcript> transcripts;
    std::vector<const diagnosis::transcript*> runs;
    for (const auto& outcome : outcomes)
      if (outcome)
        runs.push_back(&transcripts.emplace_back(outcome->recording.to_transcript(outcome->replay.replicas)));
    settings_.protocol = report_.protocol = diagnosis::recognize(runs, options_.protocol);
    settings_.recognizes_protocol = false;
    for (const auto* run : runs)
      election_timeout_ =
          std::max(election_timeout_, diagnosis::usual_election_timeout(*run, report_.protocol));
    election_timeout_ = election_timeout_ == 0s ? 3s : std::max<duration>(election_timeout_, 150ms);
    for (std::size_t index = 0; index < positions.size(); ++index)
      if (auto& outcome = outcomes[index]; outcome && is_wanted(experiments_[positions[index]])) {
        outcome->result.analysis =
            analyze(outcome->recording, outcome->replay, outcome->result.stats, settings_);
        add(positions[index], std::move(*outcome));
      }
  }

  std::vector<std::size_t> select(const std::function<bool(const experiment&)>& test) const {
    std::vector<std::size_t> positions;
    for (std::size_t position = 0; position < experiments_.size(); ++position)
      if (test(experiments_[position]))
        positions.push_back(position);
    return positions;
  }

  /// Random faults stand in for the provocations, which need the protocol.
  bool is_wanted(const experiment& item) const {
    const bool is_recognized = report_.protocol.is_recognized();
    if (item.kind == run_kind::provocation && !is_recognized)
      return false;
    if (!options_.only.empty())
      return std::ranges::count(options_.only, item.name) > 0;
    return (item.kind != run_kind::chaos || !is_recognized) && (item.round == 0 || !needs_real_time_);
  }

  void play_all() {
    const auto positions =
        select([&](const experiment& item) { return item.kind != run_kind::survey && is_wanted(item); });
    planned_ = results_.size() + positions.size();
    parallel_for(positions.size(), options_.jobs, [&](std::size_t index) {
      if (auto outcome = play(experiments_[positions[index]]))
        add(positions[index], std::move(*outcome));
      return !stop_requested(settings_.stop_fd);
    });
  }

  /// A scenario of the course has the seed of the diagnosis, and so is also the ordinary run with that seed.
  std::uint64_t seed_of(const experiment& item) const {
    const auto position = static_cast<std::uint64_t>(&item - experiments_.data());
    return item.kind == run_kind::course ? report_.seed : report_.seed * 1000 + position;
  }

  course::scenario empty_scenario(const experiment& item) const {
    course::scenario config;
    set_transport(config, options_.transport);
    config.name = item.name;
    return config;
  }

  std::unique_ptr<diagnosis::provoker> provoker_for(const experiment& item) const {
    auto provoker = std::make_unique<diagnosis::provoker>(report_.protocol, election_timeout_,
                                                          empty_scenario(item).format, seed_of(item));
    item.provocation->write_script(*provoker);
    return provoker;
  }

  course::scenario scenario_of(const experiment& item) const {
    switch (item.kind) {
    case run_kind::survey:
      return diagnosis::survey_scenario(empty_scenario(item), seed_of(item));
    case run_kind::provocation:
      return diagnosis::scenario_for(*provoker_for(item), empty_scenario(item));
    case run_kind::chaos:
      return course::generate_chaos(empty_scenario(item), {}, seed_of(item));
    default:
      return load_scenario(item.name, options_.transport);
    }
  }

  process_settings settings_for(const experiment& item) const {
    auto settings = settings_;
    if (item.provocation)
      settings.make_adversary = [this, &item] { return provoker_for(item); };
    return settings;
  }

  /// Returns nullopt if it is interrupted. Thread-safe.
  std::optional<process_outcome> play(const experiment& item) {
    run_plan plan{std::make_shared<const course::scenario>(scenario_of(item)), run_mode::virtual_processes,
                  seed_of(item)};
    run_observer silent;
    try {
      if (!needs_real_time_)
        return run_processes(plan, settings_for(item), silent);
    } catch (const needs_real_time& reason) {
      if (!needs_real_time_.exchange(true))
        console_.line(describe_fallback(options_, reason.what()) +
                      " The diagnosis will take several minutes.");
    }
    plan.mode = run_mode::real;
    return run_processes(plan, settings_for(item), silent);
  }

  /// Keeps the recording only if the report will show this run. Thread-safe.
  void add(std::size_t position, process_outcome finished) {
    const example run{position, std::make_shared<const process_outcome>(std::move(finished))};
    const auto& result = run.outcome->result;
    const auto kind = experiments_[position].kind;
    const auto offer = [&](example& best) { best = best.outcome && best.position < position ? best : run; };
    const std::lock_guard lock(mutex_);
    results_.emplace(position, result);
    for (const auto& found : result.analysis.findings)
      if (counts_for(found.broken, kind)) {
        if (!findings_.contains(found.broken))
          next_line_ = {}; // news does not wait
        offer(findings_[found.broken]);
        counts_[found.broken] += found.count;
      }
    if (!result.verdict.passed() && !result.analysis.cause)
      offer(unexplained_[result.stats.first_failure->kind]);
    if (planned_ > 0)
      progress(fmt::format("{} of {} runs, {} so far", results_.size(), planned_,
                           app::pluralize(findings_.size(), "finding")));
  }

  std::string replay_command(const experiment& item) const {
    return fmt::format("troupe-sim diagnose{} --seed {} --only {}", replica_arguments(options_), report_.seed,
                       item.name);
  }

  std::size_t row_of(const example& run) const {
    return static_cast<std::size_t>(std::distance(results_.begin(), results_.find(run.position)));
  }

  std::string stem_of(const example& run) const {
    return fmt::format("{}-{}", experiments_[run.position].name, report_.seed);
  }

  trace::header header_of(const example& run) const {
    return header_for(run.outcome->result.plan, run.outcome->recording.start(),
                      report_.runs[row_of(run)].replay);
  }

  /// Completes the report with source lines and files.
  void illustrate() {
    progress("writing the report");
    for (const auto& [position, result] : results_) {
      const auto& item = experiments_[position];
      report_.runs.push_back({item.name, item.kind,
                              std::string(item.provocation ? item.provocation->situation : ""),
                              replay_command(item), result});
    }
    for (const auto& [broken, run] : findings_) {
      report_.findings.push_back({{*run.outcome->result.analysis.find(broken), {}}, row_of(run)});
      report_.findings.back().example.finding.count = counts_[broken];
    }
    parallel_for(report_.findings.size(), options_.jobs, [&](std::size_t index) {
      illustrate(report_.findings[index]);
      return true;
    });
    for (const auto& [kind, run] : unexplained_)
      report_.runs[row_of(run)].failure_details =
          report_failure(*run.outcome, header_of(run), stem_of(run), options_, std::nullopt);
    if (options_.protocol_argument.empty() && !results_.empty())
      report_.protocol_file = save_protocol(report_.protocol);
  }

  void illustrate(diagnosis_report::entry& item) const {
    auto& [found, code] = item.example;
    const auto& run = findings_.at(found.broken);
    if (!stop_requested(settings_.stop_fd))
      code = find_executed_lines(*run.outcome, settings_for(experiments_[run.position]), found);
    const auto stem = fmt::format("{}-in-{}", describe(found.broken).name, stem_of(run));
    std::tie(item.page, item.files) = write_finding_files(*run.outcome, header_of(run), stem, item.example);
  }

  diagnose_options options_;
  process_settings settings_;
  const std::vector<experiment> experiments_ = all_experiments();
  diagnosis_report report_;
  duration election_timeout_{0};
  std::atomic<bool> needs_real_time_ = false;
  std::size_t planned_ = 0;
  terminal console_{0};
  std::mutex mutex_; ///< guards the members below
  std::chrono::steady_clock::time_point next_line_;
  std::map<std::size_t, run_result> results_; ///< by position
  std::map<diagnosis::rule, example> findings_;
  std::map<diagnosis::rule, std::size_t> counts_;
  std::map<course::failure_kind, example> unexplained_;
};

int diagnose(const diagnose_options& opts) {
  app::reject_overwriting_input(opts.json, {opts.replica, opts.protocol_argument});
  if (opts.json != "-")
    require_writable(opts.json);
  const watchdog guard;
  const stop_signal stop(stop_signal::on_second_signal::ignore);
  const auto report = diagnoser(opts, guard, stop.descriptor()).run();
  auto* const out = opts.json == "-" ? stderr : stdout;
  fmt::print(out, "{}", format_text(report, use_colour(fileno(out))));
  if (opts.json == "-")
    fmt::print("{}", format_json(report));
  else if (!opts.json.empty())
    write_file(opts.json, format_json(report));
  if (report.is_interrupted)
    return interrupted;
  if (report.has_violation_or_failure())
    return some_failed;
  return report.protocol.is_recognized() ? 0 : not_recognized;
}

} // namespace

void add_diagnose_command(CLI::App& app, int& status) {
  const auto opts = std::make_shared<diagnose_options>();
  auto* command = app.add_subcommand(
      "diagnose", "Finds the rules of Raft that a replica breaks, and explains its grades");
  command->footer("Exit status: 1 for a violation or a failed run; otherwise 2 if the protocol was not "
                  "recognized, or for "
                  "bad input; otherwise 0. 130 if interrupted.");
  add_replica_options(*command, *opts);
  command->get_option("--replica")->required();
  command->get_option("--transport")->default_str("the first that works");
  command->get_option("--shrink-time")->group("");
  command->add_option("--seed", opts->seed, "Repeat the diagnosis that had this seed")
      ->check(app::uint64_validator());
  std::vector<std::string> names;
  for (const auto& item : all_experiments())
    names.push_back(item.name);
  command->add_option("--only", opts->only, "Play only these runs, as a finding's replay command does")
      ->delimiter(',')
      ->check(CLI::IsMember(names).description("NAME"));
  command->add_option("--jobs", opts->jobs, "Number of parallel runs (default: one per core, up to 8)")
      ->check(CLI::Range(1, 256));
  command->add_option("--json", opts->json, "Write a JSON report to this file; - for standard output");
  command->callback([command, opts, &status] {
    opts->mode = run_mode::virtual_processes;
    opts->knows_transport = command->count("--transport") > 0;
    complete_replica_options(*command, *opts);
    status = diagnose(*opts);
  });
}

} // namespace troupe::sim
