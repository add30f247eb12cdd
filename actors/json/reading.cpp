#include "actors/json/reading.hpp"

#include <clocale>
#include <cstdlib>
#include <rapidjson/error/en.h>
#include <string>

namespace troupe::json {

/// `from_chars` would not tell an overflow from an underflow.
double to_double(std::string_view number) {
  static auto* const plain = ::newlocale(LC_ALL_MASK, "C", nullptr);
  return ::strtod_l(std::string(number).c_str(), nullptr, plain);
}

rapidjson::ParseResult parse_document(json_document& document, std::string_view text, non_finite numbers) {
  constexpr unsigned flags = rapidjson::kParseIterativeFlag;
  rapidjson::MemoryStream bytes(text.data(), text.size());
  rapidjson::EncodedInputStream<rapidjson::UTF8<>, rapidjson::MemoryStream> stream(bytes);
  sax_reader reader;
  rapidjson::ParseResult result;
  auto generate = [&](json_document& handler) {
    result = numbers == non_finite::allowed
                 ? parse_events<flags, non_finite::allowed>(reader, stream, text.size(), handler)
                 : parse_events<flags>(reader, stream, text.size(), handler);
    return !result.IsError();
  };
  document.Populate(generate);
  return result;
}

const char* describe_error(rapidjson::ParseResult result, std::string_view text) {
  const bool is_at_nul = result.Offset() < text.size() && text[result.Offset()] == '\0';
  return is_at_nul ? "unexpected NUL" : rapidjson::GetParseError_En(result.Code());
}

} // namespace troupe::json
