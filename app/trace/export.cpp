// troupe-trace export: converts a trace for other tools.

#include "app/command_line.hpp"
#include "app/output_file.hpp"
#include "app/trace/command.hpp"
#include "app/trace/export/exporter.hpp"
#include "app/trace/export/reorder_buffer.hpp"
#include "app/trace_file.hpp"
#include "app/trace_options.hpp"
#include "testkit/check/trace/completeness.hpp"

#include <fmt/format.h>
#include <memory>
#include <optional>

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

/// Takes records in the order of their file, and writes the events of those in the time range.
class perfetto_writer {
 public:
  perfetto_writer(const export_options& options, std::int64_t start_time, std::ostream& out)
      : options_(options), start_time_(start_time), out_(out) {}

  /// Returns false after a write error, which the stream then has.
  bool add(const std::vector<trace::trace_record>& records) {
    for (const auto& record : records) {
      if (out_ && (record.event == "name" || in_time_range(options_, record.begin - start_time_)))
        ordered_.add(record);
      if (text_.size() >= write_chunk_bytes) {
        out_ << text_;
        text_.clear();
      }
    }
    return static_cast<bool>(out_);
  }
  void finish() {
    ordered_.finish();
    exporter_->finish();
    out_ << text_;
  }

 private:
  const export_options& options_;
  std::int64_t start_time_;
  std::ostream& out_;
  std::string text_;
  std::unique_ptr<trace::exporter> exporter_ = trace::to_perfetto(text_, start_time_);
  trace::reorder_buffer ordered_{[this](const trace::trace_record& record) { exporter_->add(record); }};
};

/// Streams a single file, which may therefore exceed memory. Several files are merged first.
void export_perfetto(const export_options& options) {
  if (options.input.files.size() > 1 || options.input.run != 0) {
    const auto& timeline = options.input.read();
    return app::write_file(options.out, [&](std::ostream& out) {
      perfetto_writer writer(options, timeline.start_time(), out);
      writer.add(timeline.records());
      writer.finish();
    });
  }
  app::trace_file input(options.input.files.front());
  auto file = input.header();
  app::write_file(options.out, [&](std::ostream& out) {
    perfetto_writer writer(options, file.start_time, out);
    trace::read_blocks(input.rest(), file, [&](const auto& records) { return writer.add(records); });
    if (out)
      app::warn_if_incomplete(file, stderr);
    writer.finish();
  });
}

void export_history(const export_options& options) {
  if (options.from_s || options.until_s)
    throw usage_error("--from and --until cannot be used with history: a partial history cannot be checked");
  const auto& timeline = options.input.read();
  // A history cannot say that it is partial, so its check would pass or fail without reason.
  if (const auto gap = trace::find_gap(timeline); !gap.empty())
    throw usage_error("no history is written, because it would be incomplete: " + gap);
  app::write_file(options.out, trace::to_history(timeline));
}

exit_status export_trace(const export_options& options) {
  app::reject_overwriting_input(options.out);
  options.to == "history" ? export_history(options) : export_perfetto(options);
  return success;
}

} // namespace

void add_export(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<export_options>();
  auto* command = app::add_subcommand(app, "export", "Convert a trace for another tool");
  command->footer("See docs/debugging.md for how to open each format.");
  app::add_trace_options(*command, options->input);
  command->add_option("--to", options->to, "perfetto, or history for troupe-check")
      ->required()
      ->transform(CLI::IsMember({"perfetto", "history"}, CLI::ignore_case))
      ->transform(CLI::Validator(reject_removed_format, "")); // the last one runs first
  command->add_option("-o,--out", options->out, "Output file (- for stdout)")->capture_default_str();
  command
      ->add_option("--from", options->from_s, "perfetto: start time, in seconds since the start of the run")
      ->check(app::seconds_validator(-app::max_run_seconds, app::max_run_seconds));
  command->add_option("--until", options->until_s, "perfetto: end time, in seconds")
      ->check(app::seconds_validator(-app::max_run_seconds, app::max_run_seconds));
  command->callback([options, &status] { status = export_trace(*options); });
}

} // namespace troupe::trace_app
