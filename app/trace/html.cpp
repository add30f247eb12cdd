// troupe-trace html: renders a run as an HTML report.

#include "app/trace/command.hpp"
#include "app/web/report/page.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <iostream>
#include <memory>

namespace troupe::trace_app {

namespace {

struct html_options {
  std::vector<std::string> files;
  std::string page;
};

exit_status html(const html_options& o) {
  app::refuse_to_overwrite(o.page, o.files);
  const auto story = read_story(o.files);
  if (o.page == "-")
    page::write(story, std::cout);
  else
    page::write(story, o.page);
  return all_right;
}

} // namespace

void add_html(CLI::App& app, exit_status& status) {
  auto o = std::make_shared<html_options>();
  auto* command = app.add_subcommand("html", "Write an interactive HTML report");
  command->add_option("files", o->files, "Trace files of one run (- for stdin)")->required();
  command->add_option("-o,--out,--output", o->page, "Output file (- for stdout)")->required();
  command->callback([o, &status] { status = html(*o); });
}

} // namespace troupe::trace_app
