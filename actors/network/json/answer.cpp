#include "actors/network/json/answer.hpp"

#include "actors/network/json/keys.hpp"

#include <fmt/format.h>

namespace troupe::wire {

namespace {

constexpr std::string_view done = "+OK\r\n";
constexpr std::string_view nothing = "_\r\n";
constexpr std::string_view line_end = "\r\n";

} // namespace

void write_answer(json_writer& json, std::string_view answer) {
  if (answer == done)
    return;
  if (answer.empty()) {
    json.key(keys::answer_lost);
    return json.boolean(true);
  }
  if (answer == nothing) {
    json.member(keys::value, "");
    json.key(keys::absent);
    return json.boolean(true);
  }
  // A bulk string looks like $5\r\nhello\r\n.
  const auto text = answer.front() == '$' ? answer.find(line_end) : answer.npos;
  if (text == answer.npos)
    return json.member(keys::answer, answer);
  answer.remove_prefix(text + line_end.size());
  answer.remove_suffix(line_end.size());
  json.member(keys::value, answer);
}

std::string read_answer(const answer_fields& f) {
  if (f.answer_lost)
    return "";
  if (f.answer)
    return *f.answer;
  if (f.absent)
    return std::string(nothing);
  return f.value ? fmt::format("${}{}{}{}", f.value->size(), line_end, *f.value, line_end)
                 : std::string(done);
}

} // namespace troupe::wire
