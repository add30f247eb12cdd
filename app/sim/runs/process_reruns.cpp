#include "app/sim/runs/process_reruns.hpp"

#include "actors/system/parallel.hpp"
#include "app/sim/options.hpp"
#include "app/sim/processes/process_cluster.hpp"
#include "app/sim/system/stop_signal.hpp"

#include <mutex>

namespace troupe::sim {

namespace {

/// How long a rerun runs. A stall is reported before the faults end, and most other failures by the final
/// gets soon after. A search for `no_progress` has to wait the whole minute for those, and rules are checked
/// only at the end.
duration horizon_of(const course::scenario& config, course::failure_kind kind) {
  const auto healed = config.start_wait + config.lifetime;
  if (config.checks == course::check_set::course || kind == course::failure_kind::no_progress ||
      kind == course::failure_kind::broken_rule)
    return duration::max();
  return kind == course::failure_kind::stall ? healed + std::chrono::seconds(1)
                                             : healed + std::chrono::seconds(15);
}

} // namespace

process_reruns::process_reruns(const run_result& original, const process_settings& settings, std::size_t jobs,
                               duration time_limit, std::function<void()> on_rerun)
    : plan_(original.plan), cause_(original.analysis.violated_cause()), settings_(settings), jobs_(jobs),
      deadline_(std::chrono::steady_clock::now() + time_limit), on_rerun_(std::move(on_rerun)) {}

bool process_reruns::is_out_of_time() const {
  return std::chrono::steady_clock::now() >= deadline_ || stop_requested(settings_.stop_fd);
}

std::optional<process_outcome> process_reruns::run(const course::scenario& config,
                                                   const std::function<bool(duration)>& is_cancelled) const {
  const run_plan plan{std::make_shared<const course::scenario>(config), run_mode::virtual_processes,
                      *config.seed, plan_.durable};
  run_observer silent;
  auto settings = settings_;
  settings.is_cancelled = is_cancelled;
  try {
    return run_processes(plan, settings, silent);
  } catch (const needs_real_time&) {
    return std::nullopt;
  }
}

/// A hit cancels only the later candidates, so that the result does not depend on which job is faster.
std::optional<course::rerun_runner::hit>
process_reruns::first_failing(const std::vector<course::scenario>& candidates, course::failure_kind kind) {
  std::optional<hit> first;
  std::atomic<std::size_t> end = candidates.size();
  std::mutex mutex;
  parallel_for(candidates.size(), jobs_, [&](std::size_t index) {
    if (is_out_of_time())
      return false;
    const auto horizon = horizon_of(candidates[index], kind);
    const auto outcome = run(candidates[index], [&](duration elapsed) {
      return elapsed > horizon || index > end || std::chrono::steady_clock::now() >= deadline_;
    });
    const std::lock_guard lock(mutex);
    if (outcome && outcome->result.stats.first_failure && outcome->result.stats.first_failure->kind == kind &&
        outcome->result.analysis.violated_cause() == cause_ && index < end) {
      first = hit{index, outcome->as_failed_run()};
      end = index;
    }
    ++count_;
    if (on_rerun_)
      on_rerun_();
    return !first;
  });
  return first;
}

std::optional<process_outcome> try_transport(std::string_view name, const process_settings& settings) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  const process_settings limited{
      settings.replica, settings.guard, settings.stop_fd, {}, [&](duration elapsed) {
        return std::chrono::steady_clock::now() >= deadline ||
               (settings.is_cancelled && settings.is_cancelled(elapsed));
      }};
  course::scenario probe;
  set_transport(probe, name);
  probe.replicas = 5;
  probe.requests = 3;
  probe.lifetime = probe.end_wait = std::chrono::milliseconds(500);
  run_plan plan{std::make_shared<const course::scenario>(probe), run_mode::virtual_processes, 1};
  run_observer silent;
  try {
    return run_processes(plan, limited, silent);
  } catch (const needs_real_time&) {
    plan.mode = run_mode::real;
    return run_processes(plan, limited, silent);
  }
}

std::string find_transport(const run_plan& plan, const process_settings& settings) {
  for (const auto name : transport_names)
    if (name != transport_name(*plan.scenario))
      if (const auto outcome = try_transport(name, settings);
          outcome && outcome->result.stats.valid_messages > 0)
        return std::string(name);
  return {};
}

} // namespace troupe::sim
