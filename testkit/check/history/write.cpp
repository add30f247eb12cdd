#include "testkit/check/history/write.hpp"

#include "actors/json/writer.hpp"

#include <ostream>
#include <type_traits>

namespace troupe::history {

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
      json.string(value);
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
