#include "app/sim/redis.hpp"

#include "app/command_line.hpp"
#include "testkit/cluster/server/run.hpp"

#include <fmt/format.h>

namespace troupe::sim {

namespace {

struct redis_arguments {
  std::uint64_t seed = 1;
  std::uint64_t runs = 1;
  std::uint64_t max_failures = UINT64_MAX;
};

int run_redis_chaos(const redis_arguments& arguments) {
  testkit::chaos::server_run_result total;
  std::uint64_t failed = 0;
  std::uint64_t runs = 0;
  for (; runs < arguments.runs && failed < arguments.max_failures; ++runs) {
    const auto result = testkit::chaos::run_server_chaos(arguments.seed + runs);
    for (const auto& violation : result.violations)
      fmt::print("seed {} FAILED: {}\n", arguments.seed + runs, violation);
    failed += result.violations.empty() ? 0 : 1;
    total.requests += result.requests;
    total.committed += result.committed;
    total.kills += result.kills;
    total.elections += result.elections;
  }
  fmt::print("{} from seed {}: {} failed\n{} for the state machine, {} entries committed, {}, {}\n",
             app::pluralize(runs, "run"), arguments.seed, failed, app::pluralize(total.requests, "command"),
             total.committed, app::pluralize(total.kills, "kill"),
             app::pluralize(total.elections, "election"));
  return failed == 0 ? 0 : 1;
}

} // namespace

void add_redis_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<redis_arguments>();
  auto* command =
      app.add_subcommand("redis", "Runs random Redis workloads with crashes, partitions and clock jumps");
  command->footer("Exit status: 0 if all invariants held, 1 for a violation, 2 for bad input.");
  command->add_option("--seed", arguments->seed, "Seed of the first run; incremented for each further run")
      ->check(app::uint64_validator())
      ->capture_default_str();
  command->add_option("--runs", arguments->runs, "Number of runs")
      ->check(app::uint64_validator())
      ->capture_default_str();
  command->add_option("--max-failures", arguments->max_failures, "Stop after this many failed runs")
      ->check(app::uint64_validator());
  command->callback([arguments, &status] { status = run_redis_chaos(*arguments); });
}

} // namespace troupe::sim
