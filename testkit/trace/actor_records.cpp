#include "testkit/trace/actor_records.hpp"

#include <algorithm>

namespace troupe::trace {

namespace {

/// Removes a string in quotes from the front of the text, and returns it without its escapes of `"` and `\`.
std::string take_quoted(std::string_view& text) {
  std::string unquoted;
  std::size_t at = 1;
  for (; at < text.size() && text[at] != '"'; ++at) {
    if (text.substr(at).starts_with(R"(\")") || text.substr(at).starts_with(R"(\\)"))
      ++at;
    unquoted += text[at];
  }
  text.remove_prefix(std::min(at + 1, text.size()));
  return unquoted;
}

} // namespace

std::string_view without_number(std::string_view actor) {
  return actor.starts_with("action r") ? "action" : actor.substr(0, actor.rfind('#'));
}

bool is_response(const trace_record& record) {
  return record.kind == event_kind::actor && (record.outcome == "response" || record.outcome == "late");
}

std::string message_of(const trace_record& record) {
  if (record.text.empty())
    return record.type.str();
  const bool needs_type = !record.text.starts_with(record.type) && record.type != "value" &&
                          record.type != "reply" && record.type != "void";
  return needs_type ? fmt::format("{}: {}", record.type, record.text) : record.text.str();
}

std::string describe_handling(const trace_record& record) {
  auto text = record.outcome == "late" ? "late response, dropped," : record.outcome.str();
  const bool is_local = record.from_replica.empty() || record.from_replica == record.replica;
  if (!record.from.empty() && record.outcome != "exit" && !(is_local && record.from == record.to))
    text += fmt::format(" {} {}{}", record.outcome == "start" || record.outcome == "timer" ? "by" : "from",
                        is_local ? "" : record.from_replica.str() + '/', record.from);
  if (text.ends_with(','))
    text.pop_back();
  if (!record.mid.empty())
    text += fmt::format(" MID={}", record.mid);
  const auto message = message_of(record);
  return message.empty() ? text : fmt::format("{}: {}", text, message);
}

std::vector<std::string> values_in(const trace_record& record) {
  constexpr std::string_view separators = " ,={}[]()\"";
  std::vector<std::string> values;
  if (record.type == "reply" || record.type == "error")
    return values;
  for (auto text = record.text.view(); !text.empty();) {
    if (text.front() == '"') {
      values.push_back(take_quoted(text));
      continue;
    }
    const bool is_first = text.size() == record.text.size();
    const auto word = text.substr(0, text.find_first_of(separators));
    text.remove_prefix(std::max<std::size_t>(word.size(), 1));
    const bool is_name = word.ends_with(':') || text.starts_with('{') || text.starts_with('(') ||
                         text.starts_with(" =") || (is_first && record.type == word);
    if (!word.empty() && !is_name)
      values.emplace_back(word);
  }
  return values;
}

} // namespace troupe::trace
