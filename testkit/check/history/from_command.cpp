#include "testkit/check/history/from_command.hpp"

namespace troupe::history {

std::optional<operation> from_command(const command& cmd) {
  if (cmd.size() < 2)
    return std::nullopt;
  operation op;
  op.key = cmd[1];
  const auto name = cmd[0];
  if (name == "GET" && cmd.size() == 2)
    return op;
  if (name == "DEL" && cmd.size() == 2) {
    op.kind = operation_kind::erase;
  } else if (name == "SET" && cmd.size() == 3) {
    op.kind = operation_kind::put;
    op.value = cmd[2];
  } else if (name == "CAS" && cmd.size() == 4 && !cmd[2].empty()) {
    op.kind = operation_kind::cas;
    op.expected = cmd[2];
    op.value = cmd[3];
  } else if (name == "APPEND" && cmd.size() == 3) {
    op.kind = operation_kind::append;
    op.value = cmd[2];
  } else {
    return std::nullopt;
  }
  return op;
}

void record_reply(operation& op, std::int64_t return_time, const std::optional<std::string>& reply) {
  if (!reply && (op.kind == operation_kind::get || op.kind == operation_kind::cas))
    return;
  op.completion = completion::ok;
  op.return_time = return_time;
  if (op.kind == operation_kind::cas)
    op.applied = reply == op.expected;
  if (op.kind == operation_kind::get || !op.applied)
    op.result = reply;
}

} // namespace troupe::history
