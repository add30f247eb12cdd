#pragma once
// Converts between RESP replies and the fields of the course's `ok` message. Private to actors/network/json.

#include "actors/trace/json_writer.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace troupe::wire {

/// Writes a RESP reply as JSON members: a bulk string becomes `value`, and +OK adds no member.
void write_answer(json_writer& json, std::string_view answer);

/// The optional fields of an `ok` message.
struct answer_fields {
  std::optional<std::string> value, answer;
  bool absent = false;
  bool answer_lost = false;
};
/// The inverse of write_reply. Returns an empty string if the reply was lost.
std::string read_answer(const answer_fields& f);

} // namespace troupe::wire
