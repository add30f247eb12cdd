#pragma once
// Serializes histories in the native format (docs/histories.md).

#include "testkit/check/history/history.hpp"

#include <iosfwd>

namespace troupe::history {

/// Calls `put(name, value)` for each field of the operation in the native format.
template <class Put>
void for_each_field(const operation& o, Put put) {
  const bool is_get = o.kind == operation_kind::get;
  if (!o.client.empty())
    put("client", o.client);
  if (!o.id.empty())
    put("id", o.id);
  put("op", to_string(o.kind));
  put("key", o.key);
  if (o.kind == operation_kind::cas)
    put("expected", o.expected);
  if (!is_get && o.kind != operation_kind::erase)
    put("value", o.value);
  put("call", o.call);
  if (o.ending != ending::unknown)
    put("done", o.done);
  put("end", to_string(o.ending));
  if (o.ending != ending::ok)
    return;
  if (!is_get && !o.applied)
    put("applied", false);
  if ((is_get || !o.applied) && o.result)
    put("result", *o.result);
}

/// Appends one JSON line. The operation's strings must be valid UTF-8.
void write(const operation& o, std::string& out);

/// Writes one line per operation. Round-trips through read(), except for `line` and for fields that do not
/// apply to the operation's kind and completion.
void write(const operations& history, std::ostream& out);

} // namespace troupe::history
