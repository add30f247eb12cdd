#pragma once
// What the `chaos` subcommands of troupe-sim and troupe-server-tools share.

#include "app/program.hpp"
#include "testkit/cluster/chaos/run.hpp"

#include <functional>

namespace troupe::sim {

/// The options that every mode has.
struct chaos_options {
  std::optional<std::uint64_t> seed;
  std::size_t runs = 100;
  std::size_t jobs = 1;
  double fault_phase_s = 0; ///< seconds
  std::vector<std::string> faults;
  std::string keep;
  std::string trace; ///< output path
  std::string html;  ///< output path; single run only
  std::size_t max_failures = 10;
  bool shrink = false;
  std::size_t shrink_reruns = 2'000;
  bool verbose = false;
};

/// The parts of --help that differ between the programs.
struct chaos_help {
  std::string example, default_jobs, default_seconds;
  std::vector<std::string_view> faults;
  std::string more_faults{};
};

/// What a session needs of any program's schedule.
struct chaos_plan {
  std::uint64_t seed = 0;
  std::size_t replicas = 0; ///< 0 for shards
  testkit::chaos::selection items{};
  std::vector<std::string_view> fault_names{};
  std::string description{};
  std::function<std::string()> list_items{}; ///< one indented line for each, after a newline
  std::function<chaos_plan(const testkit::chaos::selection&)> keep{};
  std::function<testkit::chaos::run_result(const testkit::chaos::event_logger&, trace::recorder*)> run{};

  /// @param runner  like `run_schedule`
  template <class Schedule, class Runner = decltype(&testkit::chaos::run_schedule<Schedule>)>
  static chaos_plan of(Schedule schedule, Runner runner = testkit::chaos::run_schedule<Schedule>) {
    const auto plan = std::make_shared<const Schedule>(std::move(schedule));
    chaos_plan view{.seed = plan->seed, .items = items_of(*plan), .description = plan->describe()};
    if constexpr (requires { plan->setup; })
      view.replicas = plan->setup.replicas;
    for (const auto& fault : plan->faults)
      view.fault_names.push_back(name_of(fault));
    view.list_items = [plan] {
      std::string text;
      for (const auto& fault : plan->faults)
        text += "\n  " + describe(fault);
      for (const auto& request : plan->requests)
        text += "\n  " + describe_request(*plan, request);
      return text;
    };
    view.keep = [plan, runner](const auto& part) -> chaos_plan {
      return of(testkit::chaos::keep(*plan, part), runner);
    };
    view.run = [plan, runner](const auto& logger, auto* recorder) { return runner(*plan, logger, recorder); };
    return view;
  }
};

/// The kind of cluster that a session runs in this process.
struct chaos_subject {
  std::function<chaos_plan(std::uint64_t seed, const testkit::chaos::schedule_options&)> generate{};
  std::vector<std::string_view> fault_names{};
  std::string replay_arguments{};      ///< the options that select this subject, each after a space
  std::string_view unanswered_label{}; ///< what the totals call the requests without an answer
  std::string history{};               ///< output path; single run only
  bool has_shards = false;
};

/// Adds the subcommand with the shared options, and returns it.
CLI::App& add_chaos_subcommand(CLI::App& program, chaos_options& options, const chaos_help& help);
/// Throws usage_error if an output file cannot be written, or does not suit the number of runs.
void validate_outputs(const chaos_options& options, const std::string& history);
/// Runs the seeds, reports the failures and the totals, and returns the exit status.
/// @throws usage_error
int run_chaos_session(const chaos_options& options, chaos_subject subject);

} // namespace troupe::sim
