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

client_attempt to_operation(const request& asked, const attempt& made, history::operation_kind kind) {
  client_attempt result;
  result.request = made.sending->id;
  auto& op = result.operation;
  op.client = asked.client;
  op.id = made.mid;
  op.kind = kind;
  op.key = made.sending->key.str();
  op.value = asked.command.size() > 2 ? asked.command[2] : "";
  op.expected = asked.expected;
  op.call_time = made.began_at();
  if (!made.arrival)
    return result;
  const auto content = parse(made.arrival->content);
  result.reply = made.arrival->id;
  result.answer = content.has("error") ? "error " + content["error"].text : made.arrival->type.str();
  op.return_time = std::max(made.ended_at(), op.call_time);
  if (content.has("error")) {
    history::record_maelstrom_error(op, content["error"].number());
  } else if (made.answer == answer::ok) {
    op.completion = history::completion::ok;
    op.result = kind == history::operation_kind::get ? std::optional(content["value"].text) : std::nullopt;
  }
  return result;
}

} // namespace

client_attempts::client_attempts(const request_list& requests) {
  std::map<const trace_record*, client_attempt> by_sending;
  for (const auto& asked : requests.all())
    for (const auto& made : asked.attempts)
      if (made.sending && has_body(*made.sending) && made.sending->id != 0)
        if (const auto kind = requested_kind(made.sending->type))
          by_sending.emplace(made.sending, to_operation(asked, made, *kind));
  for (auto& [sending, made] : by_sending) {
    positions_.try_emplace(made.operation.client + ' ' + made.operation.id, attempts_.size());
    attempts_.push_back(std::move(made));
  }
}

const client_attempt* client_attempts::find(const std::string& client, const std::string& mid) const {
  const auto found = positions_.find(client + ' ' + mid);
  return found == positions_.end() ? nullptr : &attempts_[found->second];
}

} // namespace troupe::trace
