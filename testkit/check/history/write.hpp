#pragma once
// Histories as text in our own format, which docs/histories.md describes.

#include "testkit/check/history/history.hpp"

#include <iosfwd>

namespace troupe::history {

/// Calls `put` with the name and the value of each field that an operation has in our format.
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

/// Appends one operation as a line. Its strings have to be UTF-8, as all that our clients say.
void write(const operation& o, std::string& out);

/// Writes a line for each operation; read() gives them back, but for what means nothing: the line, the end of
/// an operation that has none, and other fields that do not belong to its kind and ending.
void write(const operations& history, std::ostream& out);

} // namespace troupe::history
