#include "app/sim/redis.hpp"

#include "app/command_line.hpp"
#include "testkit/cluster/server/run.hpp"

#include <fmt/format.h>

namespace troupe::sim {

namespace {

struct redis_arguments {
  std::uint64_t seed = 1;
  std::uint64_t runs = 1;
  std::uint64_t most_failures = UINT64_MAX;
};

int run_redis_chaos(const redis_arguments& arguments) {
  chaos::server_outcome all;
  std::uint64_t failed = 0;
  for (std::uint64_t n = 0; n < arguments.runs && failed < arguments.most_failures; ++n) {
    const auto one = chaos::play_server(arguments.seed + n);
    for (const auto& broken : one.broken)
      fmt::print("seed {} FAILED: {}\n", arguments.seed + n, broken);
    failed += one.broken.empty() ? 0 : 1;
    all.requests += one.requests;
    all.committed += one.committed;
    all.kills += one.kills;
    all.leaders += one.leaders;
  }
  fmt::print("{} from seed {}: {} failed\n{} for the state machine, {} entries committed, {}, {}\n",
             app::counted(arguments.runs, "run"), arguments.seed, failed,
             app::counted(all.requests, "command"), all.committed, app::counted(all.kills, "kill"),
             app::counted(all.leaders, "election"));
  return failed == 0 ? 0 : 1;
}

} // namespace

void add_redis_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<redis_arguments>();
  auto* command =
      app.add_subcommand("redis", "Runs random Redis workloads with crashes, partitions and clock jumps");
  command->footer("Exit status: 0 if all invariants held, 1 for a violation, 2 for bad input.");
  command->add_option("--seed", arguments->seed, "Seed of the first run; incremented for each further run")
      ->check(app::whole_number_check())
      ->capture_default_str();
  command->add_option("--runs", arguments->runs, "Number of runs")
      ->check(app::whole_number_check())
      ->capture_default_str();
  command->add_option("--max-failures", arguments->most_failures, "Stop after this many failed runs")
      ->check(app::whole_number_check());
  command->callback([arguments, &status] { status = run_redis_chaos(*arguments); });
}

} // namespace troupe::sim
