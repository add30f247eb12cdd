#include "app/check/program.hpp"

#include "app/check/command.hpp"
#include "app/command_line.hpp"

namespace troupe::check {

namespace {

exit_status run(int argc, char** argv) {
  if (argc > 1 && std::string_view(argv[1]) == "live")
    throw app::server_tools_error("live", "live");
  auto status = check_passed;
  app::command_line app("Checks histories, traces and data directories.", "troupe-check");
  app.footer("For running servers and their traces, see troupe-server-tools.");
  app.require_subcommand(1);
  add_history_command(app, status);
  add_trace_command(app, status);
  add_log_command(app, status, nullptr);
  app::parse_command_line(app, argc, argv);
  return status;
}

} // namespace

int run_checker(int argc, char** argv) {
  return app::run_program("troupe-check", bad_input, [&] { return run(argc, argv); });
}

} // namespace troupe::check
