// troupe-trace export: converts a trace for other tools.

#include "app/trace/command.hpp"
#include "app/trace/export/exporter.hpp"
#include "app/trace/export/reorder_buffer.hpp"
#include "app/trace/record_source.hpp"

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstring>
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

/// A file, or the standard output.
class output {
 public:
  explicit output(const std::string& path)
      : name_(path == "-" ? "standard output" : path),
        file_(path == "-" ? stdout : std::fopen(path.c_str(), "wb")) {
    if (!file_)
      fail();
  }
  output(const output&) = delete;
  output& operator=(const output&) = delete;
  ~output() {
    if (file_ && file_ != stdout)
      std::fclose(file_);
  }

  void write(std::string& text) {
    if (std::fwrite(text.data(), 1, text.size(), file_) != text.size())
      fail();
    text.clear();
  }

  void close() {
    auto* const file = std::exchange(file_, nullptr);
    if ((file == stdout ? std::fflush(file) : std::fclose(file)) != 0)
      fail();
  }

 private:
  [[noreturn]] void fail() const { throw usage_error(fmt::format("{}: {}", name_, std::strerror(errno))); }

  std::string name_;
  std::FILE* file_;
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

/// Reads may return values that were written before the trace starts.
void warn_if_mid_run(const export_options& options, const trace::trace_record& first) {
  if (exports_history(options) && first.event != "start" && first.event != "fault" && first.lamport > 2)
    fmt::print(stderr,
               "troupe-trace: the trace starts mid-run: reads may return values from unrecorded writes\n");
}

/// The history lacks the operations that the missing replicas served.
void warn_if_files_missing(const export_options& options, const std::string& missing) {
  if (exports_history(options) && !missing.empty())
    fmt::print(
        stderr,
        "troupe-trace: the traces of {} are not given: reads may return values from unrecorded writes\n",
        missing);
}

exit_status export_trace(const export_options& options) {
  if (exports_history(options) && (options.from_s || options.until_s))
    throw usage_error("--from and --until cannot be used with history: a partial history cannot be checked");
  app::reject_overwriting_input(options.out, options.input.files);
  record_source records(options.input);
  warn_if_files_missing(options, records.missing_members());
  output out(options.out);
  std::string text;
  const auto exporter = exports_history(options) ? trace::to_history(text) : trace::to_perfetto(text);
  trace::reorder_buffer ordered([&](const trace::trace_record& record) {
    exporter->add(record);
    if (text.size() >= write_chunk_bytes)
      out.write(text);
  });
  trace::trace_record record;
  for (bool first = true; records.next(record); first = false) {
    if (first)
      warn_if_mid_run(options, record);
    if (in_time_range(options, record.begin - records.start_time()))
      ordered.add(std::move(record));
  }
  ordered.finish();
  try {
    exporter->finish();
  } catch (const trace::export_error& error) {
    throw usage_error(error.what());
  }
  out.write(text);
  out.close();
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
