#include "app/check/program.hpp"

#include "app/server_tools.hpp"

namespace troupe::check {

namespace {

exit_status run(int argc, char** argv, const server_support& server) {
  auto status = check_passed;
  CLI::App app("Checks histories, traces, data directories and running servers.", "troupe-check");
  app.require_subcommand(1);
  add_history_command(app, status);
  add_trace_command(app, status);
  auto* const live = app.add_subcommand("live", "Checks a running cluster under fault injection");
  if (server.set_up_live_command)
    server.set_up_live_command(*live, status);
  else
    live->preparse_callback([](std::size_t) { app::require_server_tools("live"); });
  add_log_command(app, status, server.pack_entry);
  app::parse_command_line(app, argc, argv);
  return status;
}

} // namespace

int run_checker(int argc, char** argv, const server_support& server) {
  return app::run_program("troupe-check", bad_input, [&] { return run(argc, argv, server); });
}

} // namespace troupe::check
