#include "testkit/diagnosis/error_output.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <cctype>
#include <span>

namespace troupe::diagnosis {

namespace {

constexpr std::size_t max_error_lines = 24;
constexpr std::size_t max_error_bytes = 100;
constexpr std::size_t max_line_bytes = 200;
constexpr std::string_view digits = "0123456789";

bool has_any(std::string_view line, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [&](std::string_view part) { return line.find(part) != line.npos; });
}

bool is_indented(const std::string& line) {
  return line.empty() || std::isspace(static_cast<unsigned char>(line.front())) != 0;
}

/// The `file:line` in a frame of the replica's own code; empty for any other line.
std::string place_in(std::string_view line) {
  if (has_any(line,
              {"/lib/python", "-packages/", "/src/runtime/", "/lib/ruby/", "node:", "java.base/", "/rustc/"}))
    return {};
  const auto join = [&](std::string_view path, std::size_t number_at) {
    const auto number = line.substr(number_at, line.find_first_not_of(digits, number_at) - number_at);
    return number.empty() ? "" : printable(path, max_line_bytes) + ':' + std::string(number);
  };
  constexpr std::string_view python_file = "  File \"", python_line = "\", line ";
  if (const auto end = line.find(python_line, python_file.size());
      line.starts_with(python_file) && end != line.npos)
    return join(line.substr(python_file.size(), end - python_file.size()), end + python_line.size());
  for (const std::string_view suffix : {".go:", ".rs:", ".java:", ".rb:", ".js:"})
    if (const auto at = line.find(suffix); at != line.npos) {
      const auto begin = line.find_last_of(" \t(", at) + 1;
      return join(line.substr(begin, at + suffix.size() - 1 - begin), at + suffix.size());
    }
  return {};
}

/// Python prints the innermost frame last, and then the error.
std::span<const std::string> read_traceback(std::span<const std::string> lines, reported_error& error) {
  const auto last = std::find_if_not(lines.begin() + 1, lines.end(), is_indented);
  for (const auto& line : std::span(lines.begin(), last))
    if (auto place = place_in(line); !place.empty())
      error.place = std::move(place);
  if (last != lines.end()) {
    error.text = *last;
    lines = {lines.begin(), last + 1};
  }
  return lines.last(std::min(lines.size(), max_error_lines));
}

/// Rust ends the line of a panic with its place.
bool has_reason_below(std::string_view line) {
  return has_any(line, {" panicked at "}) && line.ends_with(':');
}

/// The other languages print the error, and then the innermost frame.
std::span<const std::string> read_stack(std::span<const std::string> lines, reported_error& error) {
  error.text = lines.front();
  for (const std::string_view prefix_end : {"\" java.", "': "}) // Java's thread, and Ruby's frame
    if (const auto at = error.text.find(prefix_end); at != std::string::npos)
      error.text.erase(0, error.text.find(' ', at) + 1);
  constexpr std::string_view cpp_reason = "  what():  ";
  if (lines.size() > 1 && has_reason_below(lines[0]))
    error.text = "panic: " + lines[1];
  else if (lines.size() > 1 && lines[1].starts_with(cpp_reason))
    error.text = "exception: " + lines[1].substr(cpp_reason.size());
  for (auto line = lines.begin(); line != lines.end() && error.place.empty(); ++line)
    error.place = place_in(*line);
  return lines.first(std::min(lines.size(), max_error_lines));
}

bool begins_stack(const std::string& line) {
  return !is_indented(line) && has_any(line, {"panic: ", "fatal error: ", " panicked at ", "Error:", "Error)",
                                              "Exception", "terminate called", "Assertion"});
}

} // namespace

reported_error read_error(const std::vector<std::string>& output) {
  reported_error error;
  auto shown = std::span(output).last(std::min(output.size(), max_error_lines));
  const auto traceback = std::find_if(output.rbegin(), output.rend(),
                                      [](const auto& line) { return line.starts_with("Traceback ("); });
  auto stack = std::find_if(output.rbegin(), output.rend(), begins_stack);
  if (output.rend() - stack > 1 && has_reason_below(stack[1])) // the reason looks like an error of its own
    ++stack;
  if (traceback != output.rend())
    shown = read_traceback({traceback.base() - 1, output.end()}, error);
  else if (stack != output.rend())
    shown = read_stack({stack.base() - 1, output.end()}, error);
  error.text = printable(error.text, max_error_bytes);
  error.kind = error.text.substr(0, error.text.find_first_of(":'\"0123456789"));
  for (const auto& line : shown)
    error.lines.push_back(printable(line, max_line_bytes));
  return error;
}

bool reports_dead_thread(std::string_view line) {
  return line.starts_with("Exception in thread ") ||
         has_any(line, {" terminated with exception ", "' panicked at ", ") panicked at "});
}

} // namespace troupe::diagnosis
