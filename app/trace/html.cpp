// troupe-trace html: renders a run as an HTML report.

#include "app/command_line.hpp"
#include "app/output_file.hpp"
#include "app/trace/command.hpp"
#include "app/trace_options.hpp"
#include "app/web/report/page.hpp"
#include "testkit/check/trace/client_history.hpp"

#include <fmt/format.h>
#include <memory>

namespace troupe::trace_app {

namespace {

struct html_options {
  app::trace_input input;
  std::string output_path;
};

exit_status html(const html_options& options) {
  app::reject_overwriting_input(options.output_path);
  const auto& timeline = options.input.read();
  if (trace::lacks_server_replay(timeline)) // the report checks the replies
    throw app::server_tools_error("a report on a server's trace", "html");
  app::write_file(options.output_path, [&](std::ostream& out) { web::write(timeline, out); });
  return success;
}

} // namespace

void add_html(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<html_options>();
  auto* command = app::add_subcommand(app, "html", "Write an interactive HTML report");
  app::add_trace_options(*command, options->input);
  command->add_option("-o,--out,--output", options->output_path, "Output file (- for stdout)")->required();
  command->callback([options, &status] { status = html(*options); });
}

} // namespace troupe::trace_app
