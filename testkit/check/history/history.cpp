#include "testkit/check/history/history.hpp"

#include <limits>

namespace troupe::history {

std::string_view to_string(operation_kind kind) {
  switch (kind) {
  case operation_kind::get:
    return "get";
  case operation_kind::put:
    return "put";
  case operation_kind::append:
    return "append";
  case operation_kind::cas:
    return "cas";
  case operation_kind::erase:
    return "delete";
  }
  return "";
}

std::string_view to_string(completion completion_type) {
  switch (completion_type) {
  case completion::ok:
    return "ok";
  case completion::refused:
    return "refused";
  case completion::unknown:
    return "unknown";
  }
  return "";
}

std::int64_t latest_effect_time(const operation& op) {
  return op.completion == completion::unknown ? std::numeric_limits<std::int64_t>::max() : op.return_time;
}

std::optional<std::string> value_after(const operation& op, const std::string& state) {
  if (op.completion == completion::refused)
    return std::nullopt;
  const bool completed = op.completion == completion::ok;
  const bool observed_value = completed && op.result && (op.kind == operation_kind::get || !op.applied);
  if (observed_value && *op.result != state)
    return std::nullopt;
  if (completed && op.kind == operation_kind::get && !op.result && !state.empty())
    return std::nullopt;
  const bool applies = op.kind != operation_kind::cas || state == op.expected;
  if (completed && op.kind == operation_kind::cas && op.applied != applies)
    return std::nullopt;
  if (!applies || (completed && !op.applied))
    return state;
  switch (op.kind) {
  case operation_kind::get:
    return state;
  case operation_kind::put:
  case operation_kind::cas:
    return op.value;
  case operation_kind::append:
    return state + op.value;
  case operation_kind::erase:
    return "";
  }
  return state;
}

} // namespace troupe::history
