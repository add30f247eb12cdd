#pragma once
// Reads the `actor` records, in which a user's own actors handle messages.

#include "testkit/trace/reader.hpp"

namespace troupe::trace {

/// Returns `gateway` for `gateway#7`, and `action` for `action r12`.
std::string_view without_number(std::string_view actor);

/// Whether the record answers a request, in time or too late.
bool is_response(const trace_record& record);

/// The message of an `actor` record, such as `put{key: "a"}`, or `error: request_timeout`.
std::string message_of(const trace_record& record);
/// The same with its kind, sender and MID, such as `request from C003/action r12: put{key: "a"}`.
std::string describe_handling(const trace_record& record);

/// The strings, numbers and other words in the message of an `actor` record, without the names of its type
/// and fields. Empty for a node's reply and for an error, whose texts are sentences.
std::vector<std::string> values_in(const trace_record& record);

} // namespace troupe::trace
