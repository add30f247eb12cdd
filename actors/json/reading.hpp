#pragma once
// The one way to run RapidJSON's parser. By itself, it takes a NUL for the end of the text, reads 9e308 as
// infinity, and in release 1.1.0 crashes on a huge negative exponent (CVE-2024-38517).

#include "actors/json/rapidjson.hpp"

#include <charconv>
#include <cmath>
#include <cstdint>
#include <string_view>

namespace troupe::json {

/// Whether NaN and Infinity are numbers. JSON lacks them, but Python writes them.
enum class non_finite { refused, allowed };

/// Converts a number whose syntax the parser has checked. One that is too small becomes 0, and one that is
/// too large becomes infinite.
double to_double(std::string_view number);

/// Passes SAX events on to a handler, and converts the numbers in RapidJSON's stead.
template <class Handler, non_finite NonFinite>
struct number_converter {
  bool RawNumber(const char* text, rapidjson::SizeType size, bool /*copy*/) {
    const auto fits = [&](auto& integer) {
      const auto [end, error] = std::from_chars(text, text + size, integer);
      return error == std::errc() && end == text + size;
    };
    if (std::uint64_t natural = 0; fits(natural))
      return Uint64(natural);
    if (std::int64_t negative = 0; fits(negative))
      return Int64(negative);
    const auto real = to_double({text, size});
    is_too_big = NonFinite == non_finite::refused && !std::isfinite(real);
    return !is_too_big && Double(real);
  }

  bool Null() { return handler->Null(); }
  bool Bool(bool value) { return handler->Bool(value); }
  bool Int(int value) { return Int64(value); }
  bool Uint(unsigned value) { return Uint64(value); }
  bool Int64(std::int64_t value) { return handler->Int64(value); }
  bool Uint64(std::uint64_t value) { return handler->Uint64(value); }
  bool Double(double value) { return handler->Double(value); }
  bool String(const char* text, rapidjson::SizeType size, bool copy) {
    return handler->String(text, size, copy);
  }
  bool Key(const char* text, rapidjson::SizeType size, bool copy) { return handler->Key(text, size, copy); }
  bool StartObject() { return handler->StartObject(); }
  bool EndObject(rapidjson::SizeType members) { return handler->EndObject(members); }
  bool StartArray() { return handler->StartArray(); }
  bool EndArray(rapidjson::SizeType elements) { return handler->EndArray(elements); }

  Handler* handler;
  bool is_too_big = false;
};

/// Parses the `size` bytes of the stream as one value. Of the handler's functions for numbers, it calls only
/// `Int64`, `Uint64` and `Double`.
template <unsigned Flags, non_finite NonFinite = non_finite::refused, class Stream, class Handler>
rapidjson::ParseResult parse_events(sax_reader& reader, Stream& stream, std::size_t size, Handler& handler) {
  constexpr unsigned all_flags =
      Flags | rapidjson::kParseNumbersAsStringsFlag |
      (NonFinite == non_finite::allowed ? rapidjson::kParseNanAndInfFlag : rapidjson::kParseNoFlags);
  number_converter<Handler, NonFinite> converter{&handler};
  const auto result = reader.Parse<all_flags>(stream, converter);
  if (converter.is_too_big)
    return {rapidjson::kParseErrorNumberTooBig, result.Offset()};
  if (!result.IsError() && stream.Tell() != size)
    return {rapidjson::kParseErrorDocumentRootNotSingular, stream.Tell()};
  return result;
}

/// Parses the text into the document, which an error leaves as it was. Skips a byte order mark. Uses no
/// recursion, so that deep nesting cannot overflow the stack.
[[nodiscard]] rapidjson::ParseResult parse_document(json_document& document, std::string_view text,
                                                    non_finite numbers = non_finite::refused);

/// Says in a sentence why parsing the text has failed.
const char* describe_error(rapidjson::ParseResult result, std::string_view text);

} // namespace troupe::json
