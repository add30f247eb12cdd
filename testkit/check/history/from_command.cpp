#include "testkit/check/history/from_command.hpp"

namespace troupe::history {

std::optional<operation> from_command(const command& c) {
  if (c.size() < 2)
    return std::nullopt;
  operation o;
  o.key = c[1];
  const auto name = c[0];
  const bool is_exchange = c.size() == 6 && c[3] == "IFEQ" && c[5] == "GET";
  if (name == "GET" && c.size() == 2)
    return o;
  if (name == "DEL" && c.size() == 2) {
    o.kind = operation_kind::erase;
  } else if (name == "SET" && (c.size() == 3 || is_exchange)) {
    o.kind = is_exchange ? operation_kind::cas : operation_kind::put;
    o.value = c[2];
    o.expected = is_exchange ? c[4] : "";
  } else if (name == "APPEND" && c.size() == 3) {
    o.kind = operation_kind::append;
    o.value = c[2];
  } else {
    return std::nullopt;
  }
  return o;
}

std::optional<std::string_view> text_in(std::string_view answer) {
  constexpr std::string_view line_end = "\r\n";
  const auto head = answer.find(line_end);
  if (!answer.starts_with('$') || head == answer.npos)
    return std::nullopt;
  answer.remove_prefix(head + line_end.size());
  return answer.substr(0, answer.size() - std::min(answer.size(), line_end.size()));
}

std::string readable(const std::string& answer) {
  if (const auto text = text_in(answer))
    return std::string(*text);
  const auto end = answer.find("\r\n");
  return answer.empty() || end + 2 != answer.size() ? answer : answer.substr(1, end - 1);
}

void note_answer(operation& o, std::string_view answer) {
  const auto found = text_in(answer);
  if (o.kind == operation_kind::get)
    o.result = found.value_or("");
  if (o.kind != operation_kind::cas || answer.empty())
    return;
  o.applied = found == o.expected; // a missing key never matches
  if (!o.applied)
    o.result = found.value_or("");
}

} // namespace troupe::history
