#include "testkit/check/history/history.hpp"

#include <algorithm>
#include <set>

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

void add_initial_puts(operations& history, const std::string& client,
                      const std::function<std::string(const std::string& key)>& initial_value) {
  auto first_call = INT64_MAX;
  std::set<std::string> keys;
  for (const auto& op : history) {
    first_call = std::min(first_call, op.call_time);
    keys.insert(op.key);
  }
  for (const auto& key : keys) {
    operation put;
    put.client = client;
    put.kind = operation_kind::put;
    put.key = key;
    put.value = initial_value(key);
    put.call_time = put.return_time = std::max(first_call, INT64_MIN + 1) - 1;
    put.completion = completion::ok;
    if (!put.value.empty())
      history.push_back(std::move(put));
  }
}

bool has_failed(const operation& op) {
  return op.completion == completion::refused || (op.completion == completion::ok && !op.applied);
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
