#include "server/test/store/keyspace_fixture.hpp"

#include "server/store/operations.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace troupe::test {

namespace {

std::string quote(std::string_view text) {
  std::string formatted = "\"";
  for (const char ch : text)
    formatted += static_cast<unsigned char>(ch) < ' ' ? fmt::format("\\x{:02x}", ch) : std::string(1, ch);
  return formatted + '"';
}

std::string format_next(std::string_view& rest, bool is_unordered);

/// Formats `count` elements, each consisting of `group_size` values.
std::string format_elements(std::string_view& rest, std::size_t count, std::size_t group_size,
                            bool is_unordered) {
  std::vector<std::string> formatted(count);
  for (auto& element : formatted)
    for (std::size_t n = 0; n < group_size; ++n)
      element += (n == 0 ? "" : " ") + format_next(rest, false);
  if (is_unordered)
    std::sort(formatted.begin(), formatted.end());
  return fmt::format("{}", fmt::join(formatted, " "));
}

std::string format_next(std::string_view& rest, bool is_unordered) {
  const auto token = store::next_token(rest);
  if (!token)
    return "(no reply)";
  if (token->is_null())
    return "nil";
  const auto count = static_cast<std::size_t>(std::max<std::int64_t>(token->count, 0));
  switch (token->kind) {
  case '$':
    return quote(token->text);
  case '*':
  case '>':
    return '[' + format_elements(rest, count, 1, is_unordered) + ']';
  case '~':
    return '{' + format_elements(rest, count, 1, true) + '}';
  case '%':
  case '@':
    return '{' + format_elements(rest, count, 2, true) + '}';
  case '&': {
    std::string pairs;
    for (std::size_t n = 0; n < count; ++n)
      pairs += (n == 0 ? "[" : " [") + format_elements(rest, 2, 1, false) + ']';
    return '[' + pairs + ']';
  }
  case ',':
    return token->text == "-0" ? "0" : std::string(token->text); // Redis returns both 0 and -0
  default:
    return std::string(token->text);
  }
}

} // namespace

std::string format_reply(std::string_view reply, bool is_unordered) {
  auto formatted = format_next(reply, is_unordered);
  return reply.empty() ? formatted : formatted + " (trailing data)";
}

std::vector<std::string> split_args(std::string_view line) {
  std::vector<std::string> args;
  bool in_arg = false;
  bool is_quoted = false;
  for (const char ch : line) {
    if (ch == '"') {
      is_quoted = !is_quoted;
    } else if (ch == ' ' && !is_quoted) {
      in_arg = false;
      continue;
    }
    if (!in_arg)
      args.emplace_back();
    in_arg = true;
    if (ch != '"')
      args.back() += ch;
  }
  return args;
}

troupe::command to_command(const std::vector<std::string>& args) {
  return troupe::command(std::vector<std::string_view>(args.begin(), args.end()));
}

cluster::run_transaction multi(const std::vector<std::string>& lines) {
  cluster::run_transaction transaction;
  for (const auto& line : lines)
    transaction.commands.push_back({0, to_command(line)});
  return transaction;
}

store::result keyspace_fixture::submit(const cluster::operation& op, cluster::database_index database) {
  if (store::is_read_only(op))
    return state.read(database, op, now, options);
  const store::entry_stamp entry{++last_index, {1}, now};
  last_logged = op;
  if (store::needs_trial(op)) {
    const auto speculation = state.make_savepoint();
    last_logged = state.evaluate(entry, database, op);
  }
  return state.apply(entry, database, last_logged, options);
}

void keyspace_fixture::check_transcript(std::string_view lines) {
  cluster::database_index database = 0;
  while (!lines.empty()) {
    auto line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(lines.size(), line.size() + 1));
    line.remove_prefix(std::min(line.size(), line.find_first_not_of(' ')));
    if (line.empty())
      continue;
    if (line.starts_with("wait ")) {
      now.ms += std::stoi(std::string(line.substr(5)));
      state.advance_time(now);
      continue;
    }
    if (line.starts_with("select ")) {
      database = static_cast<cluster::database_index>(std::stoi(std::string(line.substr(7))));
      continue;
    }
    const auto arrow = line.rfind(" -> ");
    REQUIRE_MESSAGE(arrow != std::string_view::npos, line);
    const std::string command(line.substr(0, arrow));
    CAPTURE(command);
    CHECK(run(command, database) == std::string(line.substr(arrow + 4)));
  }
}

} // namespace troupe::test
