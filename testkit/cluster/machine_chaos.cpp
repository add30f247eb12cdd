#include "testkit/cluster/machine_chaos.hpp"

#include "protocol/quote.hpp"
#include "testkit/cluster/chaos/random_values.hpp"
#include "testkit/cluster/chaos/shrink.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>
#include <utility>

namespace troupe::testkit {

namespace {

/// Distinct from the streams in chaos/schedule.cpp.
constexpr std::uint64_t command_rng_stream = 208;
constexpr std::uint64_t log_clock_rng_stream = 209;
constexpr std::size_t max_shrink_reruns = 500;
constexpr std::size_t confirming_reruns = 5;
constexpr std::size_t max_report_line_bytes = 200;

/// Lets minutes to months of log time pass in half of the runs, whose requests span at most 20 s. The steps
/// of one run have one scale, so that a lease of any length is seen both shortly before and after its end.
void add_log_clock_steps(chaos::schedule& plan) {
  using namespace std::chrono_literals;
  random_source rng(plan.seed, log_clock_rng_stream);
  if (rng.bernoulli(0.5))
    return;
  const auto longest = chaos::one_of<duration>(rng, {2min, 20min, 3h, 48h, 30 * 24h});
  for (auto count = 1 + rng.below(chaos::one_of<std::uint64_t>(rng, {3, 10, 30})); count > 0; --count) {
    chaos::fault step;
    step.number = plan.faults.size();
    step.kind = chaos::fault_kind::log_clock_step;
    step.at = chaos::uniform(rng, 0s, plan.fault_phase);
    step.skew = std::chrono::ceil<std::chrono::milliseconds>(chaos::uniform(rng, 1s, longest));
    plan.faults.push_back(std::move(step));
  }
  std::ranges::stable_sort(plan.faults, {}, &chaos::fault::at);
}

/// The course replica's schedule for this seed, with another state machine and other commands.
chaos::schedule make_schedule(const chaos_options& options, std::uint64_t seed) {
  auto plan = chaos::generate_schedule(seed);
  plan.setup.make_state = options.make_state;
  plan.setup.invariant = options.invariant;
  plan.setup.wire = wire_format::binary;
  // The state may have any size. In the schedule's tiny chunks, a large one would look like a stall.
  plan.setup.router.snapshot_chunk_bytes = actors::router_options{}.snapshot_chunk_bytes;
  plan.setup.raft.max_append_bytes = plan.setup.raft.max_inflight_bytes;
  add_log_clock_steps(plan);
  random_source rng(seed, command_rng_stream);
  auto make_command = options.make_command; // NOLINT(performance-unnecessary-copy-initialization): has state
  for (auto& request : plan.requests)
    request.command = make_command(rng);
  try {
    if (!options.keep.empty())
      chaos::apply_selection(plan, options.keep);
  } catch (const std::invalid_argument& error) {
    throw_usage_error("option keep", error.what());
  }
  return plan;
}

std::string describe_replay(const chaos::schedule& plan) {
  return fmt::format(R"(replay with .seed = {}, .keep = "{}")", plan.seed, chaos::selection_of(plan));
}

/// @param path  of its trace; empty for none
chaos::run_result run_plan(chaos::schedule plan, const std::string& path = {}) {
  plan.setup.description = fmt::format("{}; {}", describe_replay(plan), describe_trace(path));
  if (path.empty())
    return chaos::run_schedule(plan);
  trace_file file(path, plan.seed, plan.setup.replicas, actors::virtual_epoch);
  auto result = chaos::run_schedule(plan, nullptr, &file.recorder());
  file.flush();
  return result;
}

chaos_failure make_failure(const chaos::schedule& plan, const chaos::run_result& result,
                           const std::string& path) {
  const auto& violation = result.violations.front();
  auto report = fmt::format("{}\n", violation);
  for (const auto& fault : plan.faults)
    report += fmt::format("  {}\n", chaos::describe(fault));
  for (const auto& request : plan.requests)
    report += fmt::format("  {}\n", printable(chaos::describe(plan, request), max_report_line_bytes));
  report += fmt::format("{}\n{}", describe_trace(path), describe_replay(plan));
  return {plan.seed, chaos::selection_of(plan), violation, std::move(report), path};
}

/// Everything else in a run is deterministic, so only the state machine can change its result.
void blame_nondeterminism(const chaos::schedule& plan, chaos::run_result& failed) {
  constexpr std::string_view invariant = "deterministic state machine";
  for (std::size_t i = 0; i < confirming_reruns && failed.violated_invariant() != invariant; ++i)
    if (const auto again = run_plan(plan);
        again.hash != failed.hash || again.violated_invariant() != failed.violated_invariant())
      failed.violations.front() =
          fmt::format("{}: the same run has different results, so a replay may pass. One was: {}", invariant,
                      failed.violations.front());
}

/// Keeps the result of the last rerun that failed, because a state machine that is not deterministic might
/// pass if it ran once more.
chaos_failure shrink_failure(const chaos::schedule& plan, chaos::run_result failed) {
  const auto invariant = failed.violated_invariant();
  const auto rerun = [&](const chaos::schedule& smaller) {
    auto result = run_plan(smaller);
    auto violated = result.violated_invariant();
    if (violated == invariant)
      failed = std::move(result);
    return violated;
  };
  const auto shrunk = chaos::shrink(plan, invariant, rerun, max_shrink_reruns);
  blame_nondeterminism(shrunk.schedule, failed);
  const auto path = create_trace_in_directory(plan.seed);
  if (!path.empty())
    run_plan(shrunk.schedule, path);
  return make_failure(shrunk.schedule, failed, path);
}

} // namespace

std::optional<chaos_failure> run_chaos(const chaos_options& options) {
  check_usage(options.make_state && options.make_command, "make_state and make_command must be set");
  check_usage(options.runs > 0, "runs is 0, so nothing would be tested");
  const bool is_replay = !options.keep.empty();
  for (std::size_t run = 0; run < (is_replay ? 1 : options.runs); ++run) {
    const auto plan = make_schedule(options, options.seed + run);
    const auto path = create_trace_in_directory(plan.seed);
    if (auto result = run_plan(plan, path); !result.passed())
      return is_replay ? make_failure(plan, result, path) : shrink_failure(plan, std::move(result));
  }
  return std::nullopt;
}

} // namespace troupe::testkit
