// troupe-trace diff: finds where two traces with the same seed diverge.

#include "app/output_file.hpp"
#include "app/trace/command.hpp"
#include "testkit/check/trace/completeness.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <memory>

namespace troupe::trace_app {

namespace {

constexpr std::size_t context_lines = 3;

struct diff_options {
  std::string path_a;
  std::string path_b;
};

/// Lines keep their newline. The last line of a truncated file has none.
std::vector<std::string_view> lines_of(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const auto end = text.find('\n');
    lines.push_back(text.substr(0, end == text.npos ? end : end + 1));
    text.remove_prefix(end == text.npos ? text.size() : end + 1);
  }
  return lines;
}

std::string format_line(std::string_view line, std::int64_t start_time) {
  if (!line.ends_with('\n'))
    return "(truncated line)";
  line.remove_suffix(1);
  try {
    const auto record = trace::read_line(line);
    return fmt::format("{} #{:<6} {:<14} {}", format_seconds(record.begin - start_time), record.id,
                       location_of(record), describe(record));
  } catch (const trace::read_error& error) {
    return fmt::format("(a line that {})", error.what());
  }
}

trace::recording header_of(const std::string& text, const std::string& path) {
  try {
    return trace::read(text.substr(0, text.find('\n') + 1), path);
  } catch (const trace::read_error& error) {
    throw usage_error(fmt::format("{}: {}", path, error.what()));
  }
}

/// Identifies a run, ignoring the program version.
std::string describe_run(const trace::recording& header) {
  return fmt::format("{}{}, seed {}, {}", header.scenario, header.replica, header.seed, header.mode);
}

exit_status diff(const diff_options& options) {
  app::protect_inputs({options.path_a, options.path_b});
  const auto text_a = app::read_file(options.path_a);
  const auto text_b = app::read_file(options.path_b);
  const auto header_a = header_of(text_a, options.path_a);
  const auto header_b = header_of(text_b, options.path_b);
  const auto lines_a = lines_of(text_a);
  const auto lines_b = lines_of(text_b);
  std::size_t i = 1; // skip the headers, whose commands may differ
  while (i < lines_a.size() && i < lines_b.size() && lines_a[i] == lines_b[i])
    ++i;
  if (i == lines_a.size() && i == lines_b.size()) {
    if (i == 1)
      throw usage_error("the traces have no events, so there is nothing to compare");
    if (const auto damage = trace::find_damage(trace::read(text_a, options.path_a)); !damage.empty())
      throw usage_error(damage + ", so the runs cannot be compared");
    fmt::print("traces are identical ({} events)\n", i - 1);
    return success;
  }
  if (const auto run_a = describe_run(header_a), run_b = describe_run(header_b); run_a != run_b)
    fmt::print("traces are from different runs: A is {}, B is {}\n", run_a, run_b);
  fmt::print("traces diverge at line {}, after {} identical events\n", i + 1, i - 1);
  for (auto before = i > context_lines ? i - context_lines : 1; before < i; ++before)
    fmt::print("    {}\n", format_line(lines_a[before], header_a.start_time));
  fmt::print("A:  {}\n", i < lines_a.size() ? format_line(lines_a[i], header_a.start_time) : "(end of file)");
  fmt::print("B:  {}\n", i < lines_b.size() ? format_line(lines_b[i], header_b.start_time) : "(end of file)");
  return not_found;
}

} // namespace

void add_diff(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<diff_options>();
  auto* command =
      app.add_subcommand("diff", "Find the first difference between two traces with the same seed");
  command->add_option("a", options->path_a, "First trace file")->required();
  command->add_option("b", options->path_b, "Second trace file")->required();
  command->callback([options, &status] { status = diff(*options); });
}

} // namespace troupe::trace_app
