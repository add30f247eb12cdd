#include "app/sim/commands/chaos.hpp"

#include "actors/system/parallel.hpp"
#include "app/command_line.hpp"
#include "app/replication_argument.hpp"
#include "app/sim/commands/runner.hpp"
#include "app/sim/options.hpp"
#include "testkit/cluster/chaos/node_chaos.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::sim {

namespace {

/// `chaos`: Troupe's replicas, in this process.
struct in_process_chaos {
  chaos_options shared;
  bool durable = false;
  std::string history; ///< output path
  raft::replication_mode replication;
  bool runs_nodes = false;
};

/// `chaos --replica`: anyone's replicas, as processes. Its runs and reports are those of scenarios.
struct process_chaos {
  chaos_options shared;
  options scenario;
  bool runs_nodes = false;
};

/// Names the option that a fault needs. The session rejects those that no mode has.
void check_replica_faults(const in_process_chaos& given) {
  using namespace testkit::chaos;
  const auto kinds = all_kinds<replica_fault_kind>();
  for (const auto& name : given.shared.faults) {
    const auto kind = std::ranges::find(kinds, name, name_of<replica_fault_kind>);
    if (kind == kinds.end() && std::ranges::contains(fault_names<node_fault_kind>(), name))
      throw usage_error(fmt::format("--faults {} requires --node", name));
    if (kind != kinds.end() && needs_disk(*kind) && !given.durable)
      throw usage_error(fmt::format("--faults {} requires --durable", name));
  }
}

int run_in_process(const CLI::App& command, const in_process_chaos& given, const schedule_runner& runner) {
  for (const auto* name : {"--transport", "--shrink-time"})
    if (command.count(name) > 0)
      throw usage_error(fmt::format("{} requires --replica", name));
  const auto generate_nodes = [](std::uint64_t seed, const testkit::chaos::schedule_options& constraints) {
    return chaos_plan::of(generate_node_schedule(seed, constraints));
  };
  if (given.runs_nodes)
    return run_chaos_session(given.shared,
                             {.generate = generate_nodes,
                              .fault_names = testkit::chaos::fault_names<testkit::chaos::node_fault_kind>(),
                              .replay_arguments = " --node",
                              .unanswered_label = "failed or unknown",
                              .history = given.history});
  check_replica_faults(given);
  const auto generate = [&](std::uint64_t seed, const testkit::chaos::schedule_options& constraints) {
    auto plan = generate_replica_schedule(seed, constraints, given.durable);
    plan.setup.raft.replication = given.replication;
    return chaos_plan::of(std::move(plan), runner);
  };
  return run_chaos_session(
      given.shared,
      {.generate = generate,
       .fault_names = testkit::chaos::fault_names<testkit::chaos::replica_fault_kind>(),
       .replay_arguments = (given.durable ? " --durable" : "") + app::replication_argument(given.replication),
       .unanswered_label = "abandoned by non-retrying clients",
       .history = given.history});
}

int run_with_processes(const CLI::App& command, process_chaos arguments) {
  constexpr std::size_t max_runs = 100'000;
  constexpr double max_seconds = 600;
  auto& given = arguments.shared;
  auto& opts = arguments.scenario;
  for (const auto* name : {"--keep", "--shrink-reruns"})
    if (command.count(name) > 0)
      throw usage_error(fmt::format("{} cannot be combined with --replica", name));
  if (!given.trace.empty() && given.runs != 1)
    throw usage_error("--trace requires --runs 1 with --replica; failed runs leave a trace by themselves");
  if (given.runs > max_runs || given.fault_phase_s > max_seconds)
    throw usage_error(
        fmt::format("with --replica, the limits are --runs {} and --for {}", max_runs, max_seconds));
  opts.scenarios = {"chaos"};
  opts.mode = run_mode::virtual_processes;
  opts.seed = given.seed;
  opts.runs = given.runs;
  opts.jobs = given.jobs;
  opts.verbose = given.verbose;
  opts.trace = given.trace;
  opts.html = given.html;
  opts.shrink = given.shrink;
  opts.max_failures = given.max_failures;
  set_chaos_options(opts, given.fault_phase_s, given.faults);
  complete_replica_options(command, opts);
  validate_outputs(given, opts.history);
  return simulate(opts);
}

std::vector<std::string_view> faults_of_nodes_only() {
  auto names = testkit::chaos::fault_names<testkit::chaos::node_fault_kind>();
  const auto common = testkit::chaos::fault_names<testkit::chaos::replica_fault_kind>();
  std::erase_if(names, [&](std::string_view name) { return std::ranges::contains(common, name); });
  return names;
}

} // namespace

void add_chaos_command(CLI::App& app, int& status, const schedule_runner& runner) {
  const auto parsed = std::make_shared<process_chaos>(); // it has room for the options of both modes
  auto& command = add_chaos_subcommand(
      app, parsed->shared,
      {.example = "troupe-sim chaos --replica ./3700kvstore --runs 20 --shrink",
       .default_jobs = "one per core; with --replica, up to 8",
       .default_seconds = "2 to 20, or 8 to 16 with --replica",
       .faults = testkit::chaos::fault_names<testkit::chaos::replica_fault_kind>(),
       .more_faults =
           ". disk-error and small-disk need --durable. With --replica: loss, delay, reorder, partition, "
           "pause and kill (for good), which are the default, and crash (with a restart) and duplicate"});
  add_replica_options(command, parsed->scenario);
  command.add_flag("--durable", parsed->scenario.durable,
                   "Store logs on simulated disks that lose unsynced data and can crash during a write");
  command
      .add_option("--history", parsed->scenario.history,
                  "Write the client history of a single run, for troupe-check history. Covers the keys that "
                  "are accessed only by get, put, append, cas and delete")
      ->type_name("FILE");
  command
      .add_flag("--node", parsed->runs_nodes,
                fmt::format("Run the replicas as troupe::node does: on connections, with disks, and with "
                            "requests that are submitted at any node. Adds the faults {}",
                            fmt::join(faults_of_nodes_only(), ", ")))
      ->excludes("--replica")
      ->excludes("--replication");
  command.add_flag_callback("--server", [] { throw app::server_tools_error("--server", "chaos"); })
      ->group("");
  command.callback([&command, parsed, runner, &status] {
    const auto& given = parsed->scenario;
    if (command.count("--jobs") == 0 && !parsed->shared.verbose) // whose events would have to wait in memory
      parsed->shared.jobs = core_count();
    status = given.replica_argument.empty() ? run_in_process(command,
                                                             {parsed->shared, given.durable, given.history,
                                                              given.replication, parsed->runs_nodes},
                                                             runner)
                                            : run_with_processes(command, *parsed);
  });
}

} // namespace troupe::sim
