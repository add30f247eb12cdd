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
  std::string example, default_jobs, default_seconds, faults;
};

/// Executes a chaos schedule. Tests substitute one that always fails.
using schedule_runner = std::function<testkit::chaos::run_result(
    const testkit::chaos::schedule&, const testkit::chaos::event_logger&, trace::recorder*)>;

/// The kind of cluster that a session runs in this process.
struct chaos_subject {
  testkit::chaos::schedule_options schedules{};        ///< the session adds --faults and --for
  std::optional<raft::replication_mode> replication{}; ///< replaces that of each schedule
  std::string replay_arguments{};      ///< the options that select this subject, each after a space
  std::string_view unanswered_label{}; ///< what the totals call the requests without an answer
  std::string history{};               ///< output path; single run only
  bool is_traceable = true;
  schedule_runner runner = testkit::chaos::run_schedule;
};

/// The names of the faults that the target supports, separated by commas.
std::string list_faults(const testkit::chaos::target& target);
/// Adds the subcommand with the shared options, and returns it.
CLI::App& add_chaos_subcommand(CLI::App& program, chaos_options& options, const chaos_help& help);
/// Throws usage_error if an output file cannot be written, or does not suit the number of runs.
void validate_outputs(const chaos_options& options, const std::string& history);
/// Runs the seeds, reports the failures and the totals, and returns the exit status.
/// @throws usage_error
int run_chaos_session(const chaos_options& options, chaos_subject subject);

} // namespace troupe::sim
