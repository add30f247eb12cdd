#pragma once
// Titles and process names of exported events.

#include "actors/trace/reader.hpp"

#include <string>
#include <string_view>

namespace troupe::trace {

/// The course assigns client ids from C000 upwards.
bool is_client_id(std::string_view name);

/// The process that an event is shown under. A message belongs to the handling replica. A network event
/// belongs to the sender, except that client replies and undeliverable messages belong to the receiver. Empty
/// for global events.
const std::string& process_of(const trace_record& record);

/// A short one-line title without the message content, such as `append_request from 0002`.
std::string title_of(const trace_record& record);

/// Quotes text as a JSON string that is safe inside an HTML script. Invalid UTF-8 becomes question marks.
std::string quote_json(std::string_view text);

} // namespace troupe::trace
