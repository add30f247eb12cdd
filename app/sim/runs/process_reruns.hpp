#pragma once
// Experiments with a replica on virtual time: the reruns of shrinking, and the search for its transport.

#include "app/sim/runs/process_run.hpp"

#include <atomic>
#include <chrono>
#include <functional>

namespace troupe::sim {

class process_reruns : public course::rerun_runner {
 public:
  /// @param original  the reruns differ from it in their scenario and seed. A failure counts only if it has
  /// the same cause, or likewise none
  /// @param on_rerun  is called after each rerun, on any thread, but never on two at once
  process_reruns(const run_result& original, const process_settings& settings, std::size_t jobs,
                 duration time_limit, std::function<void()> on_rerun = {});

  std::optional<hit> first_failing(const std::vector<course::scenario>& candidates,
                                   course::failure_kind kind) override;
  /// Also true once the user has interrupted the simulator.
  bool is_out_of_time() const override;
  std::size_t count() const { return count_; }

  /// Runs a scenario that has a seed. Returns nullopt if it is cancelled, or cannot run on virtual time.
  std::optional<process_outcome> run(const course::scenario& config,
                                     const std::function<bool(duration)>& is_cancelled = {}) const;

 private:
  run_plan plan_;
  std::optional<diagnosis::rule> cause_;
  const process_settings& settings_;
  std::size_t jobs_;
  std::chrono::steady_clock::time_point deadline_;
  std::function<void()> on_rerun_;
  std::atomic<std::size_t> count_ = 0;
};

/// Runs the replica for a few seconds with this transport, on real time if it needs that. Returns nullopt if
/// that takes too long, or is interrupted.
std::optional<process_outcome> try_transport(std::string_view name, const process_settings& settings);

/// The name of another transport with which the replica starts and sends valid messages; empty if there is
/// none. It may run the replica on real time, with Unix sockets in the working directory.
std::string find_transport(const run_plan& plan, const process_settings& settings);

} // namespace troupe::sim
