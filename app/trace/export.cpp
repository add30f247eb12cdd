// troupe-trace export: converts a trace for other tools.

#include "app/output_file.hpp"
#include "app/trace/command.hpp"
#include "app/trace/export/exporter.hpp"
#include "app/trace/export/reorder_buffer.hpp"
#include "app/trace/record_source.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <memory>
#include <optional>
#include <sstream>

namespace troupe::trace_app {

namespace {

constexpr std::size_t write_chunk_bytes = std::size_t{1} << 16U;

struct export_options {
  app::trace_input input;
  std::string to;
  std::string out = "-";
  std::optional<double> from_s;
  std::optional<double> until_s;
};

bool exports_history(const export_options& options) { return options.to == "history"; }

std::string reject_removed_format(const std::string& name) {
  return name == "shiviz" || name == "porcupine"
             ? name + " has been removed: use `troupe-trace html`, or --to perfetto"
             : "";
}

bool in_time_range(const export_options& options, std::int64_t elapsed_ns) {
  const auto elapsed_s = static_cast<double>(elapsed_ns) / 1e9;
  return (!options.from_s || elapsed_s >= *options.from_s) &&
         (!options.until_s || elapsed_s <= *options.until_s);
}

/// Stops at a write error, which the stream then has.
void convert(const export_options& options, record_source& records, std::ostream& out) {
  std::string text;
  const auto exporter = exports_history(options) ? trace::to_history(text) : trace::to_perfetto(text);
  trace::reorder_buffer ordered([&](const trace::trace_record& record) {
    exporter->add(record);
    if (text.size() >= write_chunk_bytes) {
      out << text;
      text.clear();
    }
  });
  for (trace::trace_record record; out && records.next(record); record = {})
    if (in_time_range(options, record.begin - records.start_time()))
      ordered.add(std::move(record));
  ordered.finish();
  // A history cannot say that it is partial, so its check would pass or fail without reason.
  if (const auto gap = exports_history(options) ? records.find_gap() : ""; !gap.empty())
    throw usage_error("no history is written, because it would be incomplete: " + gap);
  exporter->finish();
  out << text;
}

exit_status export_trace(const export_options& options) {
  if (exports_history(options) && (options.from_s || options.until_s))
    throw usage_error("--from and --until cannot be used with history: a partial history cannot be checked");
  app::reject_overwriting_input(options.out);
  record_source records(options.input);
  if (exports_history(options)) {
    std::ostringstream history; // a refusal leaves the output as it is
    convert(options, records, history);
    app::write_file(options.out, history.str());
  } else {
    app::write_file(options.out, [&](std::ostream& out) { convert(options, records, out); });
  }
  return success;
}

} // namespace

void add_export(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<export_options>();
  auto* command = app.add_subcommand("export", "Convert a trace for another tool");
  command->footer("See docs/internals/trace_export.md for how to open each format.");
  options->input.add_options(*command);
  command->add_option("--to", options->to, "perfetto, or history for troupe-check")
      ->required()
      ->check(reject_removed_format)
      ->check(CLI::IsMember({"perfetto", "history"}));
  command->add_option("-o,--out", options->out, "Output file (- for stdout)")->capture_default_str();
  command
      ->add_option("--from", options->from_s, "perfetto: start time, in seconds since the start of the run")
      ->check(app::seconds_validator(-app::max_run_seconds, app::max_run_seconds));
  command->add_option("--until", options->until_s, "perfetto: end time, in seconds")
      ->check(app::seconds_validator(-app::max_run_seconds, app::max_run_seconds));
  command->callback([options, &status] { status = export_trace(*options); });
}

} // namespace troupe::trace_app
