#pragma once
// A state machine's answer as the course's clients are told it: a text is the `value`, and "done" needs no
// word. Private to actors/network/json.

#include "actors/trace/json_writer.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace troupe::wire {

void write_answer(json_writer& json, std::string_view answer);

/// What an `ok` says, as far as it is there.
struct answer_fields {
  std::optional<std::string> value, answer;
  bool absent = false;
  bool answer_lost = false;
};
/// The answer that it was made of.
std::string read_answer(const answer_fields& f);

} // namespace troupe::wire
