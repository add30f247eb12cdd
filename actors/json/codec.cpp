#include "actors/json/codec.hpp"

#include "actors/json/decode.hpp"
#include "actors/json/parser.hpp"

#include <utility>

namespace troupe::json {

std::string_view to_string(decode_error_kind kind) {
  switch (kind) {
  case decode_error_kind::malformed:
    return "malformed";
  case decode_error_kind::not_utf8:
    return "not_utf8";
  case decode_error_kind::too_deep:
    return "too_deep";
  case decode_error_kind::too_long:
    return "too_long";
  case decode_error_kind::not_an_object:
    return "not_an_object";
  case decode_error_kind::missing_field:
    return "missing_field";
  case decode_error_kind::wrong_type:
    return "wrong_type";
  case decode_error_kind::out_of_range:
    return "out_of_range";
  case decode_error_kind::inconsistent:
    return "inconsistent";
  case decode_error_kind::unknown_type:
    return "unknown_type";
  case decode_error_kind::foreign_sender:
    return "foreign_sender";
  case decode_error_kind::not_for_us:
    return "not_for_us";
  }
  return "unknown";
}

codec::codec(directory replicas, limits transport)
    : replicas_(std::move(replicas)), limits_(transport), parser_(std::make_unique<parser>()) {}
codec::~codec() = default;
codec::codec(codec&&) noexcept = default;
codec& codec::operator=(codec&&) noexcept = default;

decode_result codec::decode(std::string_view bytes) {
  const auto parsed = parser_->parse(bytes);
  if (const auto* error = std::get_if<decode_error>(&parsed)) {
    return *error;
  }
  return read_message(*std::get<const json_value*>(parsed), replicas_, limits_);
}

} // namespace troupe::json
