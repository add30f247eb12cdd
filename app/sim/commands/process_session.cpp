#include "app/sim/commands/process_session.hpp"

#include "app/sim/processes/process_cluster.hpp"
#include "app/sim/reports/failure_report.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/sim/reports/run_printers.hpp"
#include "app/sim/runs/process_reruns.hpp"
#include "protocol/quote_syntax.hpp"

#include <filesystem>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

/// For the experiments behind one report.
constexpr duration experiment_time = std::chrono::seconds(60);
/// The longest that shrinking stays silent where it has no progress line.
constexpr auto quiet_time = std::chrono::seconds(15);
/// The number of runs in a search that a report suggests.
constexpr int suggested_runs = 50;

/// A file that has its own seed needs no other.
bool has_own_seed(const run_plan& plan) { return plan.scenario->seed == plan.seed; }

std::string stem_of(const run_plan& plan) {
  return fmt::format("{}{}{}", plan.scenario->name, has_own_seed(plan) ? "" : fmt::format("-{}", plan.seed),
                     plan.mode == run_mode::real ? "-real" : "");
}

std::string replay_command(const options& opts, const run_plan& plan, const std::string& scenario) {
  return command_for(opts, plan.mode, scenario) +
         (has_own_seed(plan) ? "" : fmt::format(" --seed {}", plan.seed));
}

std::string size_of(const course::scenario& config) {
  return fmt::format("{} and {}", app::pluralize(config.requests, "request"),
                     app::pluralize(course::count_faults(config), "fault"));
}

/// Replaces the file in one step, so that it is whole even if the simulator is killed.
void save_scenario(const course::scenario& config, const std::string& path) {
  app::reject_overwriting_input(path);
  const auto temporary = path + ".new";
  app::write_file(temporary, course::format_scenario(config));
  std::filesystem::rename(temporary, path);
}

} // namespace

process_session::process_session(const options& opts, const watchdog& guard, int stop_fd, terminal& console)
    : options_(opts), console_(console),
      protocol_check_(opts.protocol), settings_{opts.replica, guard, stop_fd} {
  settings_.protocol = opts.protocol;
  settings_.protocol_check = &protocol_check_;
  if (opts.mode == run_mode::real && !opts.trace.empty())
    settings_.replica_traces = opts.trace;
  else if (opts.mode == run_mode::real && !opts.html.empty())
    settings_.replica_traces = (scratch_.emplace(guard).path() / "trace").string();
}

/// The shrunk run has a report too.
std::size_t process_session::max_reports() const { return max_failure_reports - (options_.shrink ? 1 : 0); }

const std::string& process_session::scenario_argument(std::size_t index) const {
  return options_.scenarios[index / options_.runs];
}

std::optional<run_result> process_session::run(run_plan plan, std::size_t index) {
  auto outcome = execute(plan, index);
  if (!outcome)
    return std::nullopt;
  auto result = outcome->result;
  if (plan.mode != run_mode::real)
    console_.count(result.verdict.passed());
  if (!result.verdict.passed())
    on_failure(*outcome, index);
  if (!options_.trace.empty() || !options_.html.empty() || !options_.history.empty())
    single_run_ = std::move(outcome); // these options allow only one run
  return result;
}

std::optional<process_outcome> process_session::execute(run_plan& plan, std::size_t index) {
  auto settings = settings_;
  settings.on_interrupt = [this](const auto&... run) { console_.line(describe_interrupted_run(run...)); };
  if (plan.mode != run_mode::real && !needs_real_time_) {
    try {
      virtual_run_printer printer(console_, options_.verbose, plan);
      return run_processes(plan, settings, printer);
    } catch (const needs_real_time& reason) {
      if (!needs_real_time_.exchange(true))
        console_.line(describe_fallback(options_, reason.what()));
    }
  }
  plan.mode = run_mode::real;
  real_run_printer printer(console_, options_, plan, index);
  return run_processes(plan, settings, printer);
}

void process_session::on_failure(const process_outcome& outcome, std::size_t index) {
  const auto& plan = outcome.result.plan;
  if (++failures_ > max_reports())
    return;
  const auto heading = fmt::format("{} (seed {}) failed", plan.scenario->name, plan.seed);
  const auto& failure = *outcome.result.stats.first_failure;
  if (options_.scenarios.size() * options_.runs > 1)
    console_.line(fmt::format("{}: {}", heading, to_string(failure.kind)));
  auto text =
      fmt::format("\n{} at {:.3f} s: {}\n{}", heading, in_seconds(failure.at - outcome.recording.start()),
                  to_string(failure), report(outcome, options_, scenario_argument(index)));
  if (outcome.result.stats.valid_messages == 0) {
    if (failure.kind == course::failure_kind::died)
      cannot_start_ = true;
    if (const auto other = find_transport(plan, settings_); !other.empty()) {
      is_transport_wrong_ = true;
      text += fmt::format(
          "The replica sent no valid message with --transport {}, but it does with --transport {}.\n",
          options_.transport, other);
    }
  }
  if (!is_transport_wrong_)
    text += advice(outcome, options_, scenario_argument(index));
  const std::lock_guard lock(mutex_);
  if (is_transport_wrong_ && !reports_.empty())
    return;
  reports_.emplace(index, std::move(text));
  if (plan.mode != run_mode::real && !is_transport_wrong_)
    shrinkable_.emplace(index, std::pair(outcome.result, outcome.as_broken_rule()));
}

std::string process_session::report(const process_outcome& outcome, const options& opts,
                                    const std::string& scenario) const {
  const auto& plan = outcome.result.plan;
  const auto& analysis = outcome.result.analysis;
  std::optional<illustrated_finding> cause;
  if (const auto* found = !analysis.causes.empty() && analysis.causes.front() != diagnosis::rule::crash
                              ? analysis.find(analysis.causes.front())
                              : nullptr)
    cause = {*found, find_executed_lines(outcome, settings_, found->evidence)};
  return report_failure(outcome,
                        header_for(plan, outcome.recording.start(), replay_command(opts, plan, scenario)),
                        stem_of(plan), opts, cause);
}

/// Says how to go on. For a virtual run, first finds out whether it repeats, and what its failure needs.
std::string process_session::advice(const process_outcome& outcome, const options& opts,
                                    const std::string& scenario) const {
  const auto& plan = outcome.result.plan;
  if (plan.mode == run_mode::real)
    return needs_real_time_
               ? fmt::format("  again:  {}\n", replay_command(opts, plan, scenario))
               : fmt::format(
                     "  A run on real time cannot be replayed. Search for one that can, on virtual time:\n"
                     "  search: {}{} --seed 1 --runs {} --shrink\n",
                     command_for(opts, run_mode::virtual_processes, scenario),
                     opts.replica_argument.empty() ? " --replica " + shell_word(opts.replica) : "",
                     suggested_runs);
  auto text = fmt::format("  replay: {}\n", replay_command(opts, plan, scenario));
  run_observer silent;
  try {
    if (const auto again = run_processes(plan, settings_, silent))
      text += again->result.hash == outcome.result.hash
                  ? "  A second run with this seed repeated it exactly.\n"
                  : "  A second run with this seed differed: the replica depends on something outside the "
                    "simulator's control.\n";
  } catch (const needs_real_time& reason) {
    text += fmt::format("  A second run with this seed was not possible, because {}.\n", reason.what());
  }
  const auto kind = outcome.result.stats.first_failure->kind;
  if (outcome.replay.checks == course::check_set::course)
    return kind == course::failure_kind::hang || kind == course::failure_kind::broken_rule
               ? text
               : text + "  The course's simulator fails such a run too.\n";
  process_reruns reruns(outcome.result, settings_, 1, experiment_time);
  for (const auto& sentence : course::find_preconditions(outcome.as_failed_run(), reruns))
    text += fmt::format("  {}\n", sentence);
  return text;
}

std::string process_session::reports() const {
  std::string text;
  for (const auto& [index, item] : reports_)
    text += item;
  if (failures_ > max_reports())
    text += fmt::format("\nOnly {} of the {} failed runs have a report.\n", max_reports(), failures_.load());
  if (!shrinkable_.empty() && !options_.shrink && !shrinkable_.begin()->second.first.plan.scenario->workload)
    text += "\nAdd --shrink to reduce a failure to a few requests and faults.\n";
  return text;
}

void process_session::write_requested_files() const {
  if (!single_run_)
    return;
  const auto& plan = single_run_->result.plan;
  if (!options_.history.empty())
    write_history(single_run_->history, options_.history);
  sim::write_requested_files(
      *single_run_,
      header_for(plan, single_run_->recording.start(), replay_command(options_, plan, scenario_argument(0))),
      options_, settings_.replica_traces);
}

std::string process_session::shrink_first_failure() {
  if (shrinkable_.empty())
    return failures_ == 0 ? "No run failed, so there is nothing to shrink.\n"
                          : "\nNo failed run can be replayed, so there is nothing to shrink.\n";
  const auto is_missed_rate = [](const auto& item) {
    return item.second.second.failure.kind == course::failure_kind::failed_check;
  };
  const auto& [result, original] = std::ranges::min_element(shrinkable_, {}, is_missed_rate)->second;
  const auto& plan = result.plan;
  const auto path = (failure_directory() / (stem_of(plan) + "-small.json")).string();
  console_.line(
      fmt::format("\nShrinking {} (seed {}) for up to {:g} s. The best result so far is always in {}",
                  plan.scenario->name, plan.seed, in_seconds(options_.shrink_time), path));
  const auto begin = std::chrono::steady_clock::now();
  std::string size;
  std::optional<process_reruns> reruns;
  const auto progress = [&] {
    return fmt::format("{:5.0f} s, {:>3} runs: {}", in_seconds(std::chrono::steady_clock::now() - begin),
                       reruns->count(), size);
  };
  auto next_line = begin;
  const auto print_progress = [&] {
    console_.line(progress());
    next_line = std::chrono::steady_clock::now() + quiet_time;
  };
  reruns.emplace(result, settings_, options_.jobs, options_.shrink_time, [&] {
    console_.show(progress());
    if (!console_.is_interactive() && std::chrono::steady_clock::now() >= next_line)
      print_progress();
  });
  const auto best = course::shrink(original, *reruns, [&](const course::failed_run& run) {
    save_scenario(run.scenario, path);
    if (std::exchange(size, size_of(run.scenario)) != size_of(run.scenario))
      print_progress();
  });
  console_.end_progress();
  if (!best)
    return fmt::format(
        "The run has missed one of the course's rates, which cannot be shrunk to a few requests. {}\n",
        reruns->is_out_of_time() ? "There was no time to look for a stall; see --shrink-time."
                                 : "A stall could be, but a second run showed none.");
  return fmt::format("\nShrunk from {} to {} in {}{}:\n{}", size_of(original.scenario),
                     size_of(best->scenario), app::pluralize(reruns->count(), "run"),
                     reruns->is_out_of_time() ? " (stopped early; see --shrink-time)" : "",
                     report_shrunk(*best, result, path));
}

/// Runs the file as its replay command will.
std::string process_session::report_shrunk(const course::failed_run& best, const run_result& original,
                                           const std::string& path) const {
  auto opts = options_;
  opts.chaos.reset();
  opts.trace = opts.html = "";
  const auto config = load_scenario(path, opts.transport);
  const auto outcome = process_reruns(original, settings_, 1, experiment_time).run(config);
  if (!outcome)
    return fmt::format("  replay: {}\n", command_for(opts, run_mode::virtual_processes, path));
  const auto& failure = outcome->result.stats.first_failure;
  if (!failure || failure->kind != best.failure.kind)
    return fmt::format(
        "{} did not fail again: the replica depends on something outside the simulator's control.\n", path);
  return fmt::format("{}It fails at {:.3f} s: {}\n{}{}", describe_schedule(*outcome),
                     in_seconds(failure->at - outcome->recording.start()), to_string(*failure),
                     report(*outcome, opts, path), advice(*outcome, opts, path));
}

} // namespace troupe::sim
