#include "testkit/check/history/from_command.hpp"

namespace troupe::history {

std::optional<operation> from_command(const command& cmd) {
  if (cmd.size() < 2)
    return std::nullopt;
  operation op;
  op.key = cmd[1];
  const auto name = cmd[0];
  const bool is_cas = cmd.size() == 6 && cmd[3] == "IFEQ" && cmd[5] == "GET";
  if (name == "GET" && cmd.size() == 2)
    return op;
  if (name == "DEL" && cmd.size() == 2) {
    op.kind = operation_kind::erase;
  } else if (name == "SET" && (cmd.size() == 3 || is_cas)) {
    op.kind = is_cas ? operation_kind::cas : operation_kind::put;
    op.value = cmd[2];
    op.expected = is_cas ? cmd[4] : "";
  } else if (name == "APPEND" && cmd.size() == 3) {
    op.kind = operation_kind::append;
    op.value = cmd[2];
  } else {
    return std::nullopt;
  }
  return op;
}

std::optional<std::string_view> bulk_payload(std::string_view reply) {
  constexpr std::string_view line_end = "\r\n";
  const auto head = reply.find(line_end);
  if (!reply.starts_with('$') || head == reply.npos)
    return std::nullopt;
  reply.remove_prefix(head + line_end.size());
  return reply.substr(0, reply.size() - std::min(reply.size(), line_end.size()));
}

std::string strip_resp(const std::string& reply) {
  if (const auto text = bulk_payload(reply))
    return std::string(*text);
  const auto end = reply.find("\r\n");
  return reply.empty() || end + 2 != reply.size() ? reply : reply.substr(1, end - 1);
}

void record_reply(operation& op, std::string_view reply) {
  const auto found = bulk_payload(reply);
  if (op.kind == operation_kind::get)
    op.result = found.value_or("");
  if (op.kind != operation_kind::cas || reply.empty())
    return;
  op.applied = found == op.expected; // a missing key never matches
  if (!op.applied)
    op.result = found.value_or("");
}

} // namespace troupe::history
