#include "server/tools/chaos_command.hpp"

#include "app/sim/commands/chaos_session.hpp"
#include "server/sim/shards/sharded_chaos.hpp"

#include <fmt/format.h>

namespace troupe::tools {

namespace {

struct server_chaos {
  sim::chaos_options shared;
  std::size_t shards = 0; ///< 0: a cluster without shards
  std::string read_consistency;
};

int run_servers(const server_chaos& given) {
  if (given.shards > 0 && !(given.shared.trace.empty() && given.shared.html.empty()))
    throw app::usage_error("--trace and --html cannot be combined with --shards; use --verbose");
  const auto generate = [&](std::uint64_t seed, const testkit::chaos::schedule_options& options) {
    return given.shards > 0
               ? sim::chaos_plan::of(
                     generate_sharded_schedule(seed, given.shards, options, given.read_consistency))
               : sim::chaos_plan::of(generate_server_schedule(seed, options, given.read_consistency));
  };
  sim::chaos_subject servers{.generate = generate,
                             .fault_names = testkit::chaos::fault_names<testkit::chaos::server_fault_kind>(),
                             .unanswered_label = "failed or timed out",
                             .has_shards = given.shards > 0};
  if (given.shards > 0)
    servers.replay_arguments += fmt::format(" --shards {}", given.shards);
  if (!given.read_consistency.empty())
    servers.replay_arguments += " --read-consistency " + given.read_consistency;
  return sim::run_chaos_session(given.shared, std::move(servers));
}

} // namespace

void add_chaos_command(CLI::App& app, int& status) {
  const auto given = std::make_shared<server_chaos>();
  auto& command =
      sim::add_chaos_subcommand(app, given->shared,
                                {.example = "troupe-server-tools chaos --runs 20 --faults crash,partition",
                                 .default_jobs = "1",
                                 .default_seconds = "2 to 12, or 2 to 7 with --shards",
                                 .faults = testkit::chaos::fault_names<testkit::chaos::server_fault_kind>()});
  command.add_flag("--server")->group(""); // `scripts/run chaos --server` passes it on
  command.add_option("--shards", given->shards, "Run this many shards, and move slots between them")
      ->check(CLI::Range(std::size_t{2}, std::size_t{8}));
  command
      .add_option("--read-consistency", given->read_consistency,
                  "Keep this setting throughout (default: random, and changed under load)")
      ->transform(CLI::IsMember({"quorum", "lease"}, CLI::ignore_case));
  command.callback([given, &status] { status = run_servers(*given); });
}

} // namespace troupe::tools
