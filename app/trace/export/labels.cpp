#include "app/trace/export/labels.hpp"

#include "actors/json/writer.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/utf8.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::trace {

namespace {

/// For these wrappers, the inner message type is more informative than their own.
bool is_wrapper(const trace_record& record) {
  return record.type == "received" || record.type == "outbound" || record.type == "client_request" ||
         record.type == "send_reply";
}

std::string title_of_message(const trace_record& record) {
  const auto inner_type = is_wrapper(record) ? peek_member(record.content, "type") : std::string_view();
  return inner_type.empty() ? record.type : fmt::format("{} {}", record.type, inner_type);
}

std::string title_of_network(const trace_record& record) {
  const auto label = record.mid.empty() ? record.type : fmt::format("{} {}", record.type, record.mid);
  if (record.outcome == "dead" || record.outcome == "full")
    return fmt::format("{} from {}: {}", label, record.from, record.outcome);
  if (is_client_id(record.to))
    return fmt::format("{} from {}", label, record.from);
  return record.outcome == "sent" ? fmt::format("{} to {}", label, record.to)
                                  : fmt::format("{} to {}: {}", label, record.to, record.outcome);
}

} // namespace

bool is_client_id(std::string_view name) { return name.size() == 4 && name >= "C000" && name <= "FFFE"; }

const std::string& process_of(const trace_record& record) {
  if (record.kind != event_kind::network)
    return record.replica;
  return is_client_id(record.to) || record.outcome == "dead" || record.outcome == "full" ? record.to
                                                                                         : record.from;
}

std::string title_of(const trace_record& record) {
  std::string title;
  switch (record.kind) {
  case event_kind::message:
    title = title_of_message(record);
    break;
  case event_kind::network:
    title = title_of_network(record);
    break;
  case event_kind::note:
    title = record.text.empty() ? record.event : fmt::format("{}: {}", record.event, record.text);
    break;
  }
  std::replace_if(
      title.begin(), title.end(), [](unsigned char ch) { return ch < ' ' || ch == 0x7F; }, ' ');
  return title;
}

std::string quote_json(std::string_view text) {
  std::string quoted;
  json::json_writer(quoted).string(to_utf8(text));
  std::string safe;
  safe.reserve(quoted.size());
  for (const char ch : quoted)
    switch (ch) {
    case '<': // prevents </script> injection
      safe += "\\u003c";
      break;
    case '>':
      safe += "\\u003e";
      break;
    case '&':
      safe += "\\u0026";
      break;
    default:
      safe += ch;
    }
  return safe;
}

} // namespace troupe::trace
