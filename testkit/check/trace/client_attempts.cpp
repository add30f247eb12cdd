#include "testkit/check/trace/client_attempts.hpp"

#include "testkit/check/history/maelstrom_errors.hpp"

#include <algorithm>
#include <optional>

namespace troupe::trace {

namespace {

std::optional<history::operation_kind> requested_kind(std::string_view type) {
  if (type == "get" || type == "read")
    return history::operation_kind::get;
  if (type == "put" || type == "write")
    return history::operation_kind::put;
  return type == "cas" ? std::optional(history::operation_kind::cas) : std::nullopt;
}

} // namespace

bool is_client_id(std::string_view id) { return id.size() == 4 && id >= "C000" && id <= "FFFE"; }

bool is_delivered(const trace_record& record) {
  return record.outcome == "sent" || record.outcome == "duplicated";
}

bool has_body(const trace_record& record) {
  return record.kind == event_kind::network && !record.content.empty();
}

void attempt_collector::add(const trace_record& record) {
  if (!has_body(record) || record.mid.empty() || record.id == 0)
    return;
  if (is_client_id(record.from))
    add_request(record);
  else if (is_client_id(record.to) && is_delivered(record))
    add_reply(record);
}

const client_attempt* attempt_collector::find(const std::string& client, const std::string& mid) const {
  const auto found = positions_.find(client + ' ' + mid);
  return found == positions_.end() ? nullptr : &attempts_[found->second];
}

void attempt_collector::add_request(const trace_record& record) {
  const auto kind = requested_kind(record.type);
  if (!kind || !positions_.try_emplace(record.from + ' ' + record.mid, attempts_.size()).second)
    return;
  const auto content = parse(record.content);
  auto& attempt = attempts_.emplace_back();
  attempt.request = record.id;
  auto& op = attempt.operation;
  op.client = record.from;
  op.id = record.mid;
  op.kind = *kind;
  op.key = record.key;
  op.value = content["value"].text;
  op.expected = content["expected"].text;
  op.call_time = record.begin;
}

/// Of several replies to a request, the first with a result counts, or else the last.
void attempt_collector::add_reply(const trace_record& record) {
  const auto found = positions_.find(record.to + ' ' + record.mid);
  if (found == positions_.end())
    return;
  auto& attempt = attempts_[found->second];
  auto& op = attempt.operation;
  if (op.completion == history::completion::ok)
    return;
  const auto content = parse(record.content);
  attempt.reply = record.id;
  attempt.answer = content.has("error") ? "error " + content["error"].text : record.type;
  op.return_time = std::max(record.end, op.call_time);
  if (record.type == "ok" || record.type.ends_with("_ok")) {
    op.completion = history::completion::ok;
    op.result = op.kind == history::operation_kind::get ? std::optional(content["value"].text) : std::nullopt;
  } else if (content.has("error")) {
    history::record_maelstrom_error(op, content["error"].number());
  }
}

} // namespace troupe::trace
