#include "testkit/cluster/machine_chaos.hpp"

#include "actors/system/parallel.hpp"
#include "protocol/quote.hpp"
#include "protocol/typed/print.hpp"
#include "testkit/cluster/chaos/node_chaos.hpp"
#include "testkit/cluster/chaos/random_values.hpp"
#include "testkit/cluster/chaos/shrink.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <stdexcept>
#include <utility>

namespace troupe::testkit {

namespace {

/// Distinct from the streams of the schedule.
constexpr std::uint64_t command_rng_stream = 208;
constexpr std::uint64_t log_clock_rng_stream = 209;
constexpr std::uint64_t action_rng_stream = 210;
/// With a previous program, one run in so many still founds its cluster with the new one.
constexpr std::uint64_t fresh_start_interval = 8;
constexpr std::size_t max_shrink_reruns = 500;
constexpr std::size_t max_sequence_reruns = 3'000; // a single replica without faults is fast
/// See `prefer_shorter`.
constexpr std::size_t short_failure_size = 10, max_later_runs = 100, max_later_failures = 5;
constexpr std::size_t confirming_reruns = 5;
constexpr std::size_t max_report_line_bytes = 200;
constexpr std::string_view sequence_prefix = "sequence:";

/// The faults and requests of a run, and how they are executed.
struct trial {
  chaos::node_schedule plan;
  bool is_sequence = false; ///< see `as_sequence`

  std::size_t size() const { return plan.faults.size() + plan.requests.size(); }
  std::string keep() const {
    return std::string(is_sequence ? sequence_prefix : "") + chaos::items_of(plan).text();
  }
};

/// Lets minutes to months of log time pass in half of the runs, whose requests span at most 20 s. The steps
/// of one run have one scale, so that a lease of any length is seen both shortly before and after its end.
void add_log_clock_steps(chaos::node_schedule& plan) {
  using namespace std::chrono_literals;
  random_source rng(plan.seed, log_clock_rng_stream);
  if (rng.bernoulli(0.5))
    return;
  const auto longest = chaos::one_of<duration>(rng, {2min, 20min, 3h, 48h, 30 * 24h});
  for (auto count = 1 + rng.below(chaos::one_of<std::uint64_t>(rng, {3, 10, 30})); count > 0; --count) {
    const auto at = chaos::uniform(rng, 0s, plan.fault_phase);
    const auto step = std::chrono::ceil<std::chrono::milliseconds>(chaos::uniform(rng, 1s, longest));
    plan.faults.push_back({.number = plan.faults.size(), .at = at, .kind = chaos::log_clock_fault{step}});
  }
  std::ranges::stable_sort(plan.faults, {}, &chaos::node_fault::at);
}

/// Turns requests into actions, which have no command, and each of which goes to one node.
void add_actions(const chaos_options& options, chaos::node_schedule& plan) {
  using namespace std::chrono_literals;
  random_source rng(plan.seed, action_rng_stream);
  plan.setup.on_start = options.on_start;
  plan.setup.max_actor_delay = chaos::one_of<duration>(rng, {0ms, 100us, 5ms, 50ms});
  plan.action = options.action;
  plan.final_check = options.final_check;
  for (auto& request : plan.requests)
    if (options.action && (!options.make_command || rng.bernoulli(0.5))) {
      request.command = {};
      request.to = {static_cast<std::uint16_t>(rng.below(plan.setup.replicas))};
    }
}

/// The node's schedule for this seed, with another state machine and other commands.
chaos::node_schedule make_schedule(const chaos_options& options, std::uint64_t seed) {
  auto plan = chaos::generate_node_schedule(seed, {}, false);
  plan.setup.make_state = options.make_state;
  plan.setup.invariant = options.invariant;
  plan.setup.check = options.check;
  plan.has_custom_state = true;
  // The state may have any size. In the schedule's tiny chunks, a large one would look like a stall.
  plan.setup.router.snapshot_chunk_bytes = actors::router_options{}.snapshot_chunk_bytes;
  plan.setup.version = options.version;
  if (options.make_previous_state && seed % fresh_start_interval != 0) {
    plan.setup.previous = {options.make_previous_state, options.previous_version};
    chaos::add_upgrades(plan);
  }
  add_log_clock_steps(plan);
  random_source rng(seed, command_rng_stream);
  auto make_command = options.make_command; // NOLINT(performance-unnecessary-copy-initialization): has state
  if (options.on_start || options.action || options.final_check)
    add_actions(options, plan);
  for (auto& request : plan.requests)
    if (!request.command.empty()) {
      request.command = make_command(rng);
      check_usage(!request.command.empty(), "a command must have a name", "option make_command");
    }
  return plan;
}

/// Keeps only these requests, in this order, and of the faults only the steps of the log time.
trial select_sequence(chaos::node_schedule plan, const std::vector<std::size_t>& order) {
  std::erase_if(plan.faults, std::not_fn(&chaos::node_fault::is<chaos::log_clock_fault>));
  return {chaos::keep(plan, {chaos::items_of(plan).faults, order}), true};
}

/// Applies the option `keep`, which must not be empty.
trial apply_keep(chaos::node_schedule plan, std::string_view keep) try {
  const bool is_sequence = keep.starts_with(sequence_prefix);
  keep.remove_prefix(is_sequence ? sequence_prefix.size() : 0);
  std::vector<std::size_t> order;
  for (auto rest = keep; is_sequence && !rest.empty();) {
    const auto item = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(rest.size(), item.size() + 1));
    for (const auto number : chaos::selection::parse(item, plan.faults.size(), plan.requests.size()).requests)
      order.push_back(number);
  }
  plan = chaos::keep(plan, keep);
  return is_sequence ? select_sequence(std::move(plan), order) : trial{std::move(plan)};
} catch (const std::invalid_argument& error) {
  throw_usage_error("option keep", error.what());
}

/// Lets a single replica execute the requests one after another, so that no removal reorders the others.
/// Each keeps its time as far as the order allows, because leases depend on it.
chaos::node_schedule as_sequence(chaos::node_schedule plan) {
  constexpr duration gap = std::chrono::milliseconds(1); // more than a request takes
  plan.setup.replicas = 1;
  plan.setup.clock_rates.clear();
  plan.setup.clock_offsets.clear();
  plan.setup.network = {};
  plan.setup.storage_latency = {};
  duration previous{0};
  for (auto& request : plan.requests) {
    previous = request.at = std::max(request.at, previous + gap);
    request.to = request.command.empty() ? replica_id{0} : no_replica;
  }
  plan.fault_phase = std::max(plan.fault_phase, previous + gap);
  return plan;
}

chaos::node_schedule schedule_of(const trial& run) {
  return run.is_sequence ? as_sequence(run.plan) : run.plan;
}

std::string describe_replay(const trial& run) {
  return fmt::format(R"(replay with .seed = {}, .keep = "{}")", run.plan.seed, run.keep());
}

/// @param path  of its trace; empty for none
chaos::run_result run_trial(const trial& run, const std::string& path = {}) {
  auto plan = schedule_of(run);
  plan.setup.description = fmt::format("{}; {}", describe_replay(run), describe_trace(path));
  if (path.empty())
    return chaos::run_schedule(plan);
  cluster_trace file([] { return actors::virtual_epoch; }, nullptr);
  file.open(path, plan.seed, plan.setup.replicas);
  auto result = chaos::run_schedule(plan, nullptr, file.recorder());
  file.flush();
  return result;
}

/// An action is known by what it sends, which takes another run to find out.
std::map<std::size_t, std::string> describe_actions(trial run) {
  run.plan.describes_actions = true;
  return run.plan.action ? run_trial(run).first_messages : std::map<std::size_t, std::string>();
}

chaos_failure make_failure(const trial& run, const chaos::run_result& result, const std::string& path) {
  const auto plan = schedule_of(run);
  const auto violation = printable(result.violations.front(), result.violations.front().size());
  auto first_messages = describe_actions(run);
  auto report = fmt::format("{}\n", violation);
  for (const auto& fault : plan.faults)
    report += fmt::format("  {}\n", chaos::describe(fault));
  for (const auto& request : plan.requests) {
    const bool is_abridged_already = typed::print(request.command).has_value();
    const auto& sent = first_messages[request.number];
    report += fmt::format("  {}{}{}\n",
                          printable(chaos::describe_request(plan, request),
                                    is_abridged_already ? std::string::npos : max_report_line_bytes),
                          sent.empty() ? "" : ", and first sends ", sent);
  }
  report += fmt::format("{}\n{}", describe_trace(path), describe_replay(run));
  return {plan.seed, run.keep(), violation, std::move(report), path};
}

/// Everything else in a run is deterministic, so only the user's code can change its result.
void blame_nondeterminism(const trial& run, chaos::run_result& failed) {
  const std::string_view invariant =
      run.plan.has_own_actors() ? "deterministic actors and state machine" : "deterministic state machine";
  for (std::size_t i = 0; i < confirming_reruns && failed.violated_invariant() != invariant; ++i)
    if (const auto again = run_trial(run);
        again.hash != failed.hash || again.violated_invariant() != failed.violated_invariant())
      failed.violations.front() =
          fmt::format("{}: the same run has different results, so a replay may pass. One was: {}", invariant,
                      failed.violations.front());
}

struct finished_trial {
  trial run;
  chaos::run_result result;
  std::string trace_path{}; ///< only before shrinking
};

/// Keeps the result of the last rerun that failed, because a state machine that is not deterministic might
/// pass if it ran once more.
finished_trial shrink_trial(finished_trial failed) {
  const auto invariant = failed.result.violated_invariant();
  const auto rerun = [&](const chaos::selection& smaller) {
    auto result = run_trial({chaos::keep(failed.run.plan, smaller), failed.run.is_sequence});
    auto violated = result.violated_invariant();
    if (violated == invariant)
      failed.result = std::move(result);
    return violated;
  };
  auto& plan = failed.run.plan;
  const auto items = chaos::items_of(plan);
  const auto smallest = failed.run.is_sequence ? chaos::shrink_sequence(items, plan.requests, invariant,
                                                                        rerun, max_sequence_reruns)
                                               : chaos::shrink(items, invariant, rerun, max_shrink_reruns);
  plan = chaos::keep(plan, smallest.items);
  return failed;
}

/// Shrinks the commands that the run has executed, if they fail in the same way as a sequence.
std::optional<finished_trial> shrink_as_sequence(const finished_trial& failed) {
  auto sequence = select_sequence(failed.run.plan, failed.result.execution_order);
  auto result = run_trial(sequence);
  if (result.violated_invariant() != failed.result.violated_invariant())
    return std::nullopt;
  return shrink_trial({std::move(sequence), std::move(result)});
}

/// In a cluster, removing a request or a fault changes which of the others commit, and in which order. A bug
/// in the state machine's logic therefore often shrinks further as a sequence. The whole run is tried too,
/// because the cluster's shrinking may have removed commands that the shortest sequence needs.
finished_trial shrink_failure(const finished_trial& failed) {
  auto best = shrink_trial(failed);
  for (const auto& sequence : std::array{shrink_as_sequence(best), shrink_as_sequence(failed)})
    if (sequence && sequence->run.size() < best.run.size())
      best = *sequence;
  return best;
}

/// A failure of actors may depend on the timing of many actions, or on a setup in which snapshots are rare,
/// so that little can be removed. If it stays long, this shrinks later runs that fail with the same name too.
/// @param run_later  runs the seed at this distance after the next one
finished_trial prefer_shorter(finished_trial best, std::size_t later_runs, std::size_t jobs,
                              const std::function<finished_trial(std::size_t)>& run_later) {
  if (!best.run.plan.has_own_actors() || best.run.size() <= short_failure_size || later_runs == 0)
    return best;
  const auto invariant = best.result.violated_invariant();
  std::size_t failures = 0;
  run_in_order(std::min(later_runs, max_later_runs), jobs, run_later, [&](const finished_trial& next) {
    if (next.result.violated_invariant() != invariant)
      return true;
    if (auto other = shrink_failure(next); other.run.size() < best.run.size())
      best = std::move(other);
    return ++failures < max_later_failures && best.run.size() > short_failure_size;
  });
  return best;
}

chaos_failure report_shrunk(finished_trial best) {
  blame_nondeterminism(best.run, best.result);
  const auto path = create_trace_in_directory(best.run.plan.seed);
  if (!path.empty())
    run_trial(best.run, path);
  return make_failure(best.run, best.result, path);
}

} // namespace

std::optional<chaos_failure> run_chaos(const chaos_options& options) {
  check_usage(options.make_state && (options.make_command || options.action),
              "make_state and make_command must be set, unless an action takes the place of the latter");
  check_usage(options.runs > 0, "runs is 0, so nothing would be tested");
  check_usage(!options.make_previous_state || options.previous_version <= options.version,
              "previous_version is higher than version");
  const bool is_replay = !options.keep.empty();
  const auto run_seed = [&, adopt_test = share_current_test()](std::size_t run) {
    adopt_test();
    auto plan = make_schedule(options, options.seed + run);
    auto chosen = is_replay ? apply_keep(std::move(plan), options.keep) : trial{std::move(plan)};
    auto path = create_trace_in_directory(chosen.plan.seed);
    chosen.plan.counts_replies = options.on_summary != nullptr;
    auto result = run_trial(chosen, path);
    chosen.plan.counts_replies = false;
    return finished_trial{std::move(chosen), std::move(result), std::move(path)};
  };
  std::optional<finished_trial> failed;
  chaos::reply_counts replies;
  std::size_t completed = 0;
  const auto jobs = options.jobs == 0 ? core_count() : options.jobs;
  run_in_order(is_replay ? 1 : options.runs, jobs, run_seed, [&](finished_trial next) {
    chaos::add_counts(replies, next.result.replies);
    completed += next.result.completed;
    if (!next.result.passed())
      failed = std::move(next);
    return !failed;
  });
  if (options.on_summary)
    options.on_summary(chaos::describe(replies));
  if (failed && is_replay)
    return make_failure(failed->run, failed->result, failed->trace_path);
  if (failed) {
    const std::size_t done = failed->run.plan.seed - options.seed + 1;
    return report_shrunk(prefer_shorter(shrink_failure(*failed), options.runs - done, jobs,
                                        [&](std::size_t run) { return run_seed(done + run); }));
  }
  if (options.action && !is_replay && completed == 0) {
    const std::string violation = "there is something to verify: no action has had a command executed";
    return chaos_failure{options.seed, "", violation, violation};
  }
  return std::nullopt;
}

} // namespace troupe::testkit
