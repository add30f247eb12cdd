#pragma once
// Serializes histories in the native format (docs/histories.md).

#include "troupe/testkit/check/history/history.hpp"

#include <iosfwd>

namespace troupe::history {

/// Calls `put(name, value)` for each field of the operation in the native format.
template <class Put>
void for_each_field(const operation& op, Put put) {
  const bool is_get = op.kind == operation_kind::get;
  if (!op.client.empty())
    put("client", op.client);
  if (!op.id.empty())
    put("id", op.id);
  put("op", to_string(op.kind));
  put("key", op.key);
  if (op.kind == operation_kind::cas)
    put("expected", op.expected);
  if (!is_get && op.kind != operation_kind::erase)
    put("value", op.value);
  put("call", op.call_time);
  if (op.completion != completion::unknown)
    put("done", op.return_time);
  put("end", to_string(op.completion));
  if (op.completion != completion::ok)
    return;
  if (!is_get && !op.applied)
    put("applied", false);
  if ((is_get || !op.applied) && op.result)
    put("result", *op.result);
}

/// Appends one JSON line. The operation's strings must be valid UTF-8.
void write(const operation& op, std::string& out);

/// Writes one line per operation. Round-trips through read(), except for `line` and for fields that do not
/// apply to the operation's kind and completion.
void write(const operations& history, std::ostream& out);

} // namespace troupe::history
