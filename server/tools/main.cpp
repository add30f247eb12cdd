// troupe-server-tools: troupe-sim, troupe-check and troupe-trace with the server's code added. They start it
// when they need it, under their own name; see app/server_tools.hpp.

#include "app/check/program.hpp"
#include "app/sim/program.hpp"
#include "app/trace/program.hpp"
#include "server/actors/traced_payload.hpp"
#include "server/sim/shards/sharded_chaos.hpp"
#include "server/sim/trace_replay.hpp"
#include "server/tools/live_command.hpp"

#include <cstdio>
#include <filesystem>

int main(int argc, char** argv) {
  using namespace troupe;
  trace::register_server_replay(trace::replay_server_log);
  const auto program = std::filesystem::path(argc > 0 ? argv[0] : "").filename();
  if (program == "troupe-sim")
    return sim::run_simulator(argc, argv, &testkit::chaos::server_target(),
                              &testkit::chaos::sharded_servers());
  if (program == "troupe-check")
    return check::run_checker(argc, argv, {check::set_up_live_command, trace::pack_log_payload});
  if (program == "troupe-trace")
    return trace_app::run_trace_tool(argc, argv);
  std::fputs(
      "troupe-server-tools: run troupe-sim, troupe-check or troupe-trace, which start this program when "
      "they need the server's code\n",
      stderr);
  return 2;
}
