#include "server/tools/chaos_command.hpp"

#include "app/sim/commands/chaos_session.hpp"
#include "server/sim/server_chaos.hpp"

#include <fmt/format.h>

namespace troupe::tools {

namespace {

struct server_chaos {
  sim::chaos_options shared;
  std::size_t shards = 0; ///< 0: a cluster without shards
  std::string read_consistency;
};

int run_servers(const server_chaos& given) {
  sim::chaos_subject servers{.unanswered_label = "failed or timed out", .is_traceable = given.shards == 0};
  if (!servers.is_traceable && !(given.shared.trace.empty() && given.shared.html.empty()))
    throw app::usage_error("--trace and --html cannot be combined with --shards; use --verbose");
  servers.schedules.target = &testkit::chaos::server_target();
  servers.schedules.shards = given.shards;
  servers.schedules.read_consistency = given.read_consistency;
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
                                 .faults = sim::list_faults(testkit::chaos::server_target())});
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
