// troupe-trace diff: finds where two traces with the same seed diverge.

#include "app/trace/command.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <memory>

namespace troupe::trace_app {

namespace {

constexpr std::size_t lines_before = 3;

struct diff_options {
  std::string a;
  std::string b;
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

std::string readable(std::string_view line, std::int64_t began) {
  if (!line.ends_with('\n'))
    return "(truncated line)";
  line.remove_suffix(1);
  try {
    const auto r = trace::read_line(line);
    return fmt::format("{} #{:<6} {:<14} {}", seconds(r.begin - began), r.id, place_of(r), describe(r));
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
std::string run_of(const trace::recording& head) {
  return fmt::format("{}{}, seed {}, {}", head.scenario, head.replica, head.seed, head.mode);
}

exit_status diff(const diff_options& o) {
  const auto text_a = app::read_file(o.a);
  const auto text_b = app::read_file(o.b);
  const auto head_a = header_of(text_a, o.a);
  const auto head_b = header_of(text_b, o.b);
  const auto a = lines_of(text_a);
  const auto b = lines_of(text_b);
  if (const auto of_a = run_of(head_a), of_b = run_of(head_b); of_a != of_b)
    fmt::print("traces are from different runs: A is {}, B is {}\n", of_a, of_b);
  std::size_t i = 1; // skip the headers, whose commands may differ
  while (i < a.size() && i < b.size() && a[i] == b[i])
    ++i;
  if (i == a.size() && i == b.size()) {
    fmt::print("traces are identical ({} events)\n", i - 1);
    return all_right;
  }
  fmt::print("traces diverge at line {}, after {} identical events\n", i + 1, i - 1);
  for (auto before = i > lines_before ? i - lines_before : 1; before < i; ++before)
    fmt::print("    {}\n", readable(a[before], head_a.began));
  fmt::print("A:  {}\n", i < a.size() ? readable(a[i], head_a.began) : "(end of file)");
  fmt::print("B:  {}\n", i < b.size() ? readable(b[i], head_b.began) : "(end of file)");
  return not_found;
}

} // namespace

void add_diff(CLI::App& app, exit_status& status) {
  auto o = std::make_shared<diff_options>();
  auto* command =
      app.add_subcommand("diff", "Find the first difference between two traces with the same seed");
  command->add_option("a", o->a, "First trace file")->required();
  command->add_option("b", o->b, "Second trace file")->required();
  command->callback([o, &status] { status = diff(*o); });
}

} // namespace troupe::trace_app
