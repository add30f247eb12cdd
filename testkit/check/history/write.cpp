#include "testkit/check/history/write.hpp"

#include "actors/json/writer.hpp"
#include "protocol/quote.hpp"
#include "protocol/utf8.hpp"

#include <ostream>
#include <type_traits>

namespace troupe::history {

namespace {

/// Repairing a string could make different values equal, and so change the verdict.
std::string_view require_utf8(std::string_view text) {
  if (!is_utf8(text))
    throw std::invalid_argument("a history file holds only UTF-8, unlike " + quote(text));
  return text;
}

} // namespace

void write(const operation& op, std::string& out) {
  json::json_writer json(out);
  json.start_object();
  for_each_field(op, [&json](std::string_view name, const auto& value) {
    json.key(name);
    if constexpr (std::is_same_v<decltype(value), const bool&>)
      json.boolean(value);
    else if constexpr (std::is_same_v<decltype(value), const std::int64_t&>)
      json.signed_number(value);
    else
      json.string(require_utf8(value));
  });
  json.end_object();
  out += '\n';
}

void write(const operations& history, std::ostream& out) {
  for (const auto& op : history) {
    std::string line;
    write(op, line);
    out << line;
  }
}

} // namespace troupe::history
