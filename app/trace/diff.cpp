// troupe-trace diff: finds where two traces with the same seed diverge.

#include "actors/trace/numbered_lines.hpp"
#include "app/command_line.hpp"
#include "app/output_file.hpp"
#include "app/print.hpp"
#include "app/trace/command.hpp"
#include "app/trace_file.hpp"
#include "testkit/check/trace/completeness.hpp"
#include "testkit/trace/blank_line.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <memory>

namespace troupe::trace_app {

namespace {

constexpr std::size_t context_lines = 3;

struct diff_options {
  std::string path_a;
  std::string path_b;
};

/// The lines that are not blank. They keep their newline, which the last one may lack.
std::vector<std::string_view> lines_of(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const auto line = text.substr(0, std::min(text.find('\n'), text.size()) + 1);
    if (!trace::is_blank(line))
      lines.push_back(line);
    text.remove_prefix(line.size());
  }
  return lines;
}

/// Precondition: the text is not blank.
std::string_view trimmed(std::string_view text) {
  text.remove_prefix(text.find_first_not_of(" \t\r\n"));
  return text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
}

/// The line without its number, which the traces of earlier releases lack, and without its closing brace.
std::string_view fields_of(std::string_view line) {
  line = trimmed(line);
  if (!line.ends_with('}'))
    return line;
  line.remove_suffix(1);
  const auto head = line.substr(0, line.find_last_not_of("0123456789") + 1);
  return head.ends_with(trace::line_member) ? head.substr(0, head.size() - trace::line_member.size()) : line;
}

std::string format_line(std::string_view line, std::int64_t start_time) {
  try {
    const auto record = trace::read_line(line);
    return fmt::format("{} #{:<6} {:<14} {}", format_seconds(record.begin - start_time), record.id,
                       location_of(record), describe(record));
  } catch (const trace::read_error& error) {
    return line.ends_with('\n') ? fmt::format("(a line that {})", error.what()) : "(truncated line)";
  }
}

trace::recording header_of(const std::vector<std::string_view>& lines, const std::string& path) {
  try {
    return trace::read(lines.empty() ? "" : lines.front(), path);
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
  app::set_current_input(options.path_a);
  const auto text_a = disk::read_file(options.path_a, app::trace_text);
  app::set_current_input(options.path_b);
  const auto text_b = disk::read_file(options.path_b, app::trace_text);
  app::set_current_input("");
  const auto lines_a = lines_of(text_a);
  const auto lines_b = lines_of(text_b);
  const auto header_a = header_of(lines_a, options.path_a);
  const auto header_b = header_of(lines_b, options.path_b);
  std::size_t i = 1; // skip the headers, whose commands may differ
  while (i < lines_a.size() && i < lines_b.size() && fields_of(lines_a[i]) == fields_of(lines_b[i]))
    ++i;
  if (i == lines_a.size() && i == lines_b.size()) {
    if (i == 1)
      throw usage_error("the traces have no events, so there is nothing to compare");
    if (const auto damage = trace::find_damage(trace::read(trimmed(text_a), options.path_a)); !damage.empty())
      throw usage_error(damage + ", so the runs cannot be compared");
    app::print("traces are identical ({} events)\n", i - 1);
    return success;
  }
  if (const auto run_a = describe_run(header_a), run_b = describe_run(header_b); run_a != run_b)
    app::print("traces are from different runs: A is {}, B is {}\n", run_a, run_b);
  const auto* const place = i < lines_a.size() ? lines_a[i].data() : text_a.data() + text_a.size();
  app::print("traces diverge at line {}, after {} identical events\n",
             1 + std::count(text_a.data(), place, '\n'), i - 1);
  for (auto before = i > context_lines ? i - context_lines : 1; before < i; ++before)
    app::print("    {}\n", format_line(lines_a[before], header_a.start_time));
  app::print("A:  {}\n", i < lines_a.size() ? format_line(lines_a[i], header_a.start_time) : "(end of file)");
  app::print("B:  {}\n", i < lines_b.size() ? format_line(lines_b[i], header_b.start_time) : "(end of file)");
  return not_found;
}

} // namespace

void add_diff(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<diff_options>();
  auto* command =
      app::add_subcommand(app, "diff", "Find the first difference between two traces with the same seed");
  command->add_option("a", options->path_a, "First trace file")->required();
  command->add_option("b", options->path_b, "Second trace file")->required();
  command->callback([options, &status] { status = diff(*options); });
}

} // namespace troupe::trace_app
