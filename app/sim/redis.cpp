#include "app/sim/redis.hpp"

#include "app/command_line.hpp"
#include "testkit/cluster/server/run.hpp"

#include <fmt/format.h>

namespace troupe::sim {

int redis_command(int argc, char** argv) {
  std::uint64_t seed = 1;
  std::uint64_t runs = 1;
  std::uint64_t most_failures = UINT64_MAX;
  CLI::App app("Plays chaos for Redis clients on virtual time: random commands, counters and locks, "
               "servers that are killed or cut off, a date that jumps.",
               "troupe-sim redis");
  app.footer("Exit status: 0 if no rule was broken, 1 if one was, 2 for bad input.");
  app.add_option("--seed", seed, "Seed of the first run; the next run takes the next number")
      ->check(app::whole_number_check())
      ->capture_default_str();
  app.add_option("--runs", runs, "How many runs")->check(app::whole_number_check())->capture_default_str();
  app.add_option("--max-failures", most_failures, "Stop after so many runs that fail")
      ->check(app::whole_number_check());
  if (!app::read_arguments(app, argc, argv))
    return 0;
  chaos::server_outcome all;
  std::uint64_t failed = 0;
  for (std::uint64_t n = 0; n < runs && failed < most_failures; ++n) {
    const auto one = chaos::play_server(seed + n);
    for (const auto& broken : one.broken)
      fmt::print("seed {} FAILED: {}\n", seed + n, broken);
    failed += one.broken.empty() ? 0 : 1;
    all.requests += one.requests;
    all.committed += one.committed;
    all.kills += one.kills;
    all.leaders += one.leaders;
  }
  fmt::print("{} from seed {}: {} failed\n{} for the state, {} entries committed, {}, {}\n",
             app::counted(runs, "run"), seed, failed, app::counted(all.requests, "command"), all.committed,
             app::counted(all.kills, "kill"), app::counted(all.leaders, "election"));
  return failed == 0 ? 0 : 1;
}

} // namespace troupe::sim
