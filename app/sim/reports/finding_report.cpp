#include "app/sim/reports/finding_report.hpp"

#include <algorithm>
#include <filesystem>
#include <fmt/format.h>
#include <set>

namespace troupe::sim {

namespace {

std::string file_of(const source_line& line) { return std::filesystem::path(line.path).filename().string(); }

/// `replica.py: 12-14, 20`, in the order of the lines.
std::string ranges_of(const std::vector<source_line>& lines) {
  std::string text;
  for (std::size_t first = 0, last = 0; first < lines.size(); first = ++last) {
    while (last + 1 < lines.size() && lines[last + 1].path == lines[first].path &&
           lines[last + 1].number == lines[last].number + 1)
      ++last;
    const bool is_new_file = first == 0 || lines[first].path != lines[first - 1].path;
    text += fmt::format("{}{}{}{}", first == 0 ? "" : ", ", is_new_file ? file_of(lines[first]) + ':' : "",
                        lines[first].number, last > first ? fmt::format("-{}", lines[last].number) : "");
  }
  return text;
}

/// Leaves out the functions that wait for messages or read them, unless they do most of the work.
std::vector<source_line> without_event_loop(const std::vector<source_line>& lines) {
  constexpr std::size_t min_lines = 4;
  std::set<std::string> loops;
  for (const auto& line : lines)
    for (const auto* call : {"select(", ".recv(", ".recvfrom(", "stdin"})
      if (line.text.find(call) != std::string::npos)
        loops.insert(line.function);
  auto rest = lines;
  std::erase_if(rest, [&](const source_line& line) { return loops.contains(line.function); });
  return rest.size() < min_lines ? lines : rest;
}

std::string listing(const std::vector<source_line>& lines, std::size_t max_lines) {
  std::size_t indent = SIZE_MAX;
  for (const auto& line : lines)
    indent = std::min(indent, line.text.find_first_not_of(' '));
  std::string text;
  for (std::size_t i = 0; i < std::min(lines.size(), max_lines); ++i) {
    if (i > 0 && lines[i].path != lines[i - 1].path)
      text += fmt::format("    in {}:\n", file_of(lines[i]));
    text += fmt::format("{:>8}  {}\n", lines[i].number,
                        lines[i].text.substr(std::min(indent, lines[i].text.size())));
  }
  return lines.size() > max_lines ? text + "     ...  (the page has all lines)\n" : text;
}

std::string heading_of(const executed_turn& turn) {
  return fmt::format("At {:.6f} s, {} ran {}", in_seconds(turn.exhibit.at.since_start),
                     to_string(turn.exhibit.subject()), ranges_of(turn.lines));
}

} // namespace

std::string paragraph(std::string_view text, std::size_t indent) {
  constexpr std::size_t width = 110;
  std::string lines;
  while (!text.empty()) {
    auto end = text.size() <= width - indent ? text.size() : text.rfind(' ', width - indent);
    end = std::min(end == text.npos ? text.find(' ') : end, text.size());
    lines += fmt::format("{:{}}{}\n", "", indent, text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return lines;
}

std::string title_of(diagnosis::rule broken) {
  const auto& rule = describe(broken);
  return fmt::format("{} (Raft paper, {})", rule.name, rule.section);
}

std::string caption_of(const diagnosis::exhibit& item) {
  return fmt::format("{:.6f} s  {} {}", in_seconds(item.at.since_start), to_string(item.subject()),
                     item.remark);
}

std::string format_finding(const illustrated_finding& item) {
  constexpr std::size_t max_lines = 30;
  const auto& found = item.finding;
  auto text = paragraph(found.summary, 2);
  for (const auto& exhibit : found.evidence)
    text += fmt::format("    {}: {}\n", caption_of(exhibit), exhibit.content);
  text += paragraph(fmt::format("{}: {}", is_violation(found.broken) ? "The rule" : "What helps",
                                describe(found.broken).demand),
                    2);
  for (const auto& turn : item.code)
    text += paragraph(heading_of(turn), 2) + listing(without_event_loop(turn.lines), max_lines);
  return text;
}

std::string format_whole_turns(const std::vector<executed_turn>& turns) {
  std::string text;
  for (const auto& turn : turns)
    text += fmt::format("{}{}, in {}:\n{}", text.empty() ? "" : "\n", caption_of(turn.exhibit),
                        file_of(turn.lines.front()), listing(turn.lines, SIZE_MAX));
  return text;
}

void write_finding(json::json_writer& out, const diagnosis::finding& found) {
  const auto& rule = describe(found.broken);
  out.member("rule", rule.name);
  out.member("kind", is_violation(found.broken) ? "violation" : "advice");
  out.member("section", rule.section);
  out.member("demand", rule.demand);
  out.member("summary", found.summary);
  out.member("count", found.count);
  out.member("evidence", found.evidence, [&](const diagnosis::exhibit& item) {
    out.member("time", item.at.since_start);
    out.member("from", item.from);
    out.member("to", item.to);
    out.member("remark", to_string(item.subject()) + ' ' + item.remark);
    out.member("message", item.content);
  });
}

} // namespace troupe::sim
