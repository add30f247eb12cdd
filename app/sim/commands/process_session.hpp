#pragma once
// The runs of one command that use replica processes, and what follows when one fails.

#include "app/sim/options.hpp"
#include "app/sim/reports/terminal.hpp"
#include "app/sim/runs/process_run.hpp"
#include "app/sim/system/scratch_directory.hpp"

#include <atomic>
#include <map>
#include <mutex>

namespace troupe::sim {

class process_session {
 public:
  /// All arguments must outlive the session.
  process_session(const options& opts, const watchdog& guard, int stop_fd, terminal& console);

  /// Runs the plan with this index; on real time if the replica cannot run on virtual time. Returns nullopt
  /// if it is interrupted. Thread-safe.
  std::optional<run_result> run(run_plan plan, std::size_t index);
  /// Whether further runs would be useless: the replica cannot start, its transport is wrong, or
  /// --max-failures is reached.
  bool has_seen_enough() const {
    return cannot_start_ || is_transport_wrong_ || failures_ >= options_.max_failures;
  }

  /// The explanations of the first failed runs, in the order of their plans.
  std::string reports() const;
  /// The parts of the protocol file that have matched nothing in any run.
  std::vector<std::string> protocol_mismatches() const { return protocol_check_.find_mismatches(); }
  /// Writes the files of --trace, --html and --history. Throws usage_error.
  void write_requested_files() const;
  /// Shrinks the first failed run on virtual time, shows the progress, and returns the report. Prefers one
  /// that has not just missed a rate.
  std::string shrink_first_failure();

 private:
  std::optional<process_outcome> execute(run_plan& plan, std::size_t index);
  void on_failure(const process_outcome& outcome, std::size_t index);
  std::string report(const process_outcome& outcome, const options& opts, const std::string& scenario) const;
  std::string advice(const process_outcome& outcome, const options& opts, const std::string& scenario) const;
  std::string report_shrunk(const course::failed_run& best, const run_result& original,
                            const std::string& path) const;
  std::size_t max_reports() const;
  const std::string& scenario_argument(std::size_t index) const;

  const options& options_;
  terminal& console_;
  std::optional<scratch_directory> scratch_; ///< for the replicas' own traces, with --html alone
  diagnosis::protocol_check protocol_check_;
  process_settings settings_;
  std::atomic<bool> needs_real_time_ = false;
  std::atomic<bool> cannot_start_ = false;
  std::atomic<bool> is_transport_wrong_ = false;
  std::atomic<std::size_t> failures_ = 0;
  std::mutex mutex_; ///< guards the members below
  std::map<std::size_t, std::string> reports_;
  std::map<std::size_t, std::pair<run_result, course::failed_run>> shrinkable_;
  std::optional<process_outcome> single_run_; ///< kept if files are requested
};

} // namespace troupe::sim
