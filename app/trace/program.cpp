#include "app/trace/program.hpp"

#include "app/command_line.hpp"
#include "app/trace/command.hpp"

namespace troupe::trace_app {

namespace {

exit_status run(int argc, char** argv) {
  auto status = success;
  app::command_line app("Inspect and compare the traces of replicas, simulations and servers.",
                        "troupe-trace");
  app.require_subcommand(1);
  app.footer("Exit status: 0 on success, 1 if nothing matches or the traces differ, 2 on invalid input.");
  add_show(app, status);
  add_explain(app, status);
  add_stats(app, status);
  add_diff(app, status);
  add_html(app, status);
  add_export(app, status);
  app::parse_command_line(app, argc, argv);
  return status;
}

} // namespace

int run_trace_tool(int argc, char** argv) {
  return app::run_program("troupe-trace", bad_input, [&] { return run(argc, argv); });
}

} // namespace troupe::trace_app
