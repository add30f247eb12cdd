#include "test/store/conversation.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace troupe::test {

namespace {

std::string quote(std::string_view text) {
  std::string shown = "\"";
  for (const char c : text)
    shown += static_cast<unsigned char>(c) < ' ' ? fmt::format("\\x{:02x}", c) : std::string(1, c);
  return shown + '"';
}

std::string show_next(std::string_view& rest, bool is_unordered);

/// Formats `count` elements, each consisting of `group_size` values.
std::string show_elements(std::string_view& rest, std::size_t count, std::size_t pieces, bool is_sorted) {
  std::vector<std::string> shown(count);
  for (auto& element : shown)
    for (std::size_t n = 0; n < pieces; ++n)
      element += (n == 0 ? "" : " ") + show_next(rest, false);
  if (is_sorted)
    std::sort(shown.begin(), shown.end());
  return fmt::format("{}", fmt::join(shown, " "));
}

std::string show_next(std::string_view& rest, bool is_unordered) {
  const auto piece = kv::next_piece(rest);
  if (!piece)
    return "(no reply)";
  if (piece->is_null())
    return "nil";
  const auto count = static_cast<std::size_t>(std::max<std::int64_t>(piece->count, 0));
  switch (piece->kind) {
  case '$':
    return quote(piece->text);
  case '*':
    return '[' + show_elements(rest, count, 1, is_unordered) + ']';
  case '~':
    return '{' + show_elements(rest, count, 1, true) + '}';
  case '%':
  case '@':
    return '{' + show_elements(rest, count, 2, true) + '}';
  case '&': {
    std::string all;
    for (std::size_t n = 0; n < count; ++n)
      all += (n == 0 ? "[" : " [") + show_elements(rest, 2, 1, false) + ']';
    return '[' + all + ']';
  }
  case ',':
    return piece->text == "-0" ? "0" : std::string(piece->text); // Redis returns both 0 and -0
  default:
    return std::string(piece->text);
  }
}

} // namespace

std::string show(std::string_view answer, bool is_unordered) {
  auto shown = show_next(answer, is_unordered);
  return answer.empty() ? shown : shown + " (trailing data)";
}

std::vector<std::string> split(std::string_view line) {
  std::vector<std::string> words;
  bool in_word = false;
  bool is_quoted = false;
  for (const char c : line) {
    if (c == '"') {
      is_quoted = !is_quoted;
    } else if (c == ' ' && !is_quoted) {
      in_word = false;
      continue;
    }
    if (!in_word)
      words.emplace_back();
    in_word = true;
    if (c != '"')
      words.back() += c;
  }
  return words;
}

std::string conversation::answer(const std::vector<std::string>& words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  const troupe::command c{std::span<const std::string_view>(views)};
  const request_id nobody_asked{};
  return state.is_read(c) ? state.read(c, now) : state.apply(c, {++index_, {1}, now, nobody_asked});
}

void conversation::play(std::string_view lines) {
  while (!lines.empty()) {
    auto line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(lines.size(), line.size() + 1));
    line.remove_prefix(std::min(line.size(), line.find_first_not_of(' ')));
    if (line.empty())
      continue;
    if (line.starts_with("wait ")) {
      now.ms += std::stoi(std::string(line.substr(5)));
      state.pass_time(now);
      continue;
    }
    const auto arrow = line.rfind(" -> ");
    REQUIRE_MESSAGE(arrow != std::string_view::npos, line);
    const std::string command(line.substr(0, arrow));
    CAPTURE(command);
    CHECK(say(command) == std::string(line.substr(arrow + 4)));
  }
}

std::string conversation::saved() {
  std::string text;
  state.begin_saving();
  while (!state.save_some(text, 1 << 16)) {
  }
  return text;
}

} // namespace troupe::test
