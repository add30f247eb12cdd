// troupe-server-tools: the tests and checks that need the server's code. troupe-sim, troupe-check and
// troupe-trace are built without it, and share their subcommands with this program.

#include "app/check/command.hpp"
#include "app/trace/command.hpp"
#include "server/actors/traced_payload.hpp"
#include "server/sim/trace_replay.hpp"
#include "server/tools/chaos_command.hpp"
#include "server/tools/live_command.hpp"

namespace troupe::tools {

namespace {

int run_server_tools(int argc, char** argv) {
  app::command_line app("Tests troupe-server in the simulator or live, and checks its traces and logs.",
                        "troupe-server-tools");
  app.require_subcommand(1);
  app.footer("troupe-trace shows, explains, compares and exports a server's traces.");
  int chaos_status = 0;
  auto check_status = check::check_passed;
  auto html_status = trace_app::success;
  add_chaos_command(app, chaos_status);
  add_live_command(app, check_status);
  check::add_trace_command(app, check_status);
  check::add_log_command(app, check_status, trace::pack_log_payload);
  trace_app::add_html(app, html_status);
  trace::register_server_replay(trace::replay_server_log);
  app::parse_command_line(app, argc, argv);
  return std::max<int>({chaos_status, check_status, html_status});
}

/// The exit status for bad input. The checks use 2 for an unknown verdict.
int error_status(std::string_view subcommand) {
  const bool is_check = subcommand == "live" || subcommand == "trace" || subcommand == "log";
  return is_check ? check::bad_input : 2;
}

} // namespace

} // namespace troupe::tools

int main(int argc, char** argv) {
  return troupe::app::run_program("troupe-server-tools", troupe::tools::error_status(argc > 1 ? argv[1] : ""),
                                  [&] { return troupe::tools::run_server_tools(argc, argv); });
}
