#include "app/sim/reports/finding_report.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fmt/format.h>
#include <set>
#include <sstream>

namespace troupe::sim {

namespace {

std::string file_of(const source_line& line) { return std::filesystem::path(line.path).filename().string(); }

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

/// The lines in the order of their files.
std::string listing(std::vector<source_line> lines) {
  std::ranges::sort(lines, {}, [](const source_line& line) { return std::tie(line.path, line.number); });
  std::size_t indent = SIZE_MAX;
  for (const auto& line : lines)
    indent = std::min(indent, line.text.find_first_not_of(' '));
  std::string text;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    if (i == 0 || lines[i].path != lines[i - 1].path || lines[i].function != lines[i - 1].function)
      text += fmt::format("    {}, in {}:\n", printable(file_of(lines[i])), printable(lines[i].function));
    text += fmt::format("{:>8}  {}\n", lines[i].number,
                        lines[i].text.substr(std::min(indent, lines[i].text.size())));
  }
  return text;
}

/// Scores a line by the words that it has. They count less in a message or the function's name, and not at
/// all in a print or in the choice of a handler.
std::size_t score_words(const source_line& line, std::string_view words) {
  const auto plain = [](std::string text) {
    std::ranges::transform(text, text.begin(),
                           [](unsigned char letter) { return static_cast<char>(std::tolower(letter)); });
    std::erase(text, ' ');
    return text;
  };
  const auto text = plain(line.text.substr(0, line.text.find('#')));
  const auto has = [&](std::string_view part) { return text.find(part) != text.npos; };
  if (has("print") || has("debug") || has("logger") || has("logging") || has(".log(") ||
      text.starts_with("log(") || text.starts_with("f\"") || (has("type") && has("==")) || has("json."))
    return 0;
  const bool builds_message = (has("\":") || has("':")) && !text.ends_with(':');
  std::size_t score = 0;
  std::istringstream list{std::string(words)};
  for (std::string word; list >> word;)
    score += has(word) && !builds_message                                ? 2
             : has(word) || plain(line.function).find(word) != word.npos ? 1
                                                                         : 0;
  return score;
}

} // namespace

std::string paragraph(std::string_view text, std::size_t indent) {
  constexpr std::size_t width = 100;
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
  return rule.section.empty() ? std::string(rule.name)
                              : fmt::format("{} (Raft paper, {})", rule.name, rule.section);
}

std::string caption_of(const diagnosis::evidence_item& item) {
  return fmt::format("{:.6f} s  {} {}", in_seconds(item.at.since_start), to_string(item.subject()),
                     item.remark);
}

std::string format_finding(const illustrated_finding& item) {
  const auto& found = item.finding;
  auto text = paragraph(found.summary, 2);
  for (const auto& cited : found.evidence)
    text += fmt::format("    {}: {}\n", caption_of(cited), cited.content);
  for (const auto& line : found.output)
    text += fmt::format("    | {}\n", line);
  text += paragraph(fmt::format("{}: {}", is_violation(found.broken) ? "The rule" : "What helps",
                                describe(found.broken).demand),
                    2);
  for (const auto& turn : item.code)
    text +=
        paragraph(fmt::format("The lines that ran at {}:", caption_of(turn.cited)), 2) + listing(turn.lines);
  return text;
}

const source_line* line_to_read(const illustrated_finding& item) {
  const auto& found = item.finding;
  const auto words = found.code_words.empty() ? describe(found.broken).code_words : found.code_words;
  const source_line* best = nullptr;
  std::pair<std::size_t, std::ptrdiff_t> best_score;
  for (auto turn = item.code.rbegin(); turn != item.code.rend(); ++turn) {
    const auto handlers = without_event_loop(turn->lines);
    for (const auto& line : turn->lines) {
      const std::pair score(score_words(line, words),
                            std::ranges::count(handlers, line.function, &source_line::function));
      if (found.place.empty() ? score.first > 0 && score > best_score
                              : found.place == fmt::format("{}:{}", line.path, line.number)) {
        best = &line;
        best_score = score;
      }
    }
  }
  return best;
}

std::string short_path(const std::string& path) {
  std::error_code error;
  const auto relative = std::filesystem::path(path)
                            .lexically_normal()
                            .lexically_relative(std::filesystem::current_path(error))
                            .string();
  return printable(relative.empty() || relative.starts_with("..")
                       ? std::filesystem::path(path).filename().string()
                       : relative);
}

std::string place_of(const illustrated_finding& item) {
  const auto* line = line_to_read(item);
  return line ? fmt::format("{}:{}", short_path(line->path), line->number) : short_path(item.finding.place);
}

std::string format_whole_turns(const std::vector<executed_turn>& turns) {
  std::string text;
  for (const auto& turn : turns)
    text += fmt::format("{}{}:\n{}", text.empty() ? "" : "\n", caption_of(turn.cited), listing(turn.lines));
  return text;
}

void write_finding(json::json_writer& out, const diagnosis::finding& found) {
  const auto& rule = describe(found.broken);
  out.member("rule", rule.name);
  out.member("kind", is_violation(found.broken) ? "violation" : "advice");
  out.member("section", rule.section);
  out.member("demand", rule.demand);
  out.member("remedy", found.remedy);
  out.member("summary", found.summary);
  out.member("count", found.count);
  out.member("evidence", found.evidence, [&](const diagnosis::evidence_item& item) {
    out.member("time", item.at.since_start);
    out.member("from", item.from);
    out.member("to", item.to);
    out.member("remark", to_string(item.subject()) + ' ' + item.remark);
    out.member("message", item.content);
  });
}

} // namespace troupe::sim
