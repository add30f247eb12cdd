#pragma once
// Converts between RESP replies and the fields of the course's `ok` message. Private to actors/network/json.

#include "actors/trace/json_writer.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace troupe::json {

/// Writes a RESP reply as JSON members: a bulk string becomes `value`, and +OK adds no member.
void write_reply(json_writer& writer, std::string_view reply);

/// The optional fields of an `ok` message.
struct reply_fields {
  std::optional<std::string> value, reply;
  bool absent = false;
  bool reply_lost = false;
};
/// The inverse of write_reply. Returns an empty string if the reply was lost.
std::string read_reply(const reply_fields& fields);

} // namespace troupe::json
