// Entry point of troupe-check. Each subcommand has its own file.

#include "app/check/command.hpp"

namespace {

using namespace troupe::check;

exit_status run(int argc, char** argv) {
  auto status = check_passed;
  CLI::App app("Checks histories, traces, data directories and running servers.", "troupe-check");
  app.require_subcommand(1);
  add_history_command(app, status);
  add_trace_command(app, status);
  add_live_command(app, status);
  add_log_command(app, status);
  troupe::app::parse_command_line(app, argc, argv);
  return status;
}

} // namespace

int main(int argc, char** argv) {
  return troupe::app::run_program("troupe-check", bad_input, [&] { return run(argc, argv); });
}
