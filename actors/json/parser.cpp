#include "actors/json/parser.hpp"

#include "actors/json/reading.hpp"
#include "protocol/utf8.hpp"

#include <fmt/format.h>
#include <optional>

namespace troupe::json {
namespace {

/// SAX handler that builds the document while checking nesting depth and UTF-8. RapidJSON's own validation
/// accepts lone low surrogates, so a leader could append an entry that every follower rejects.
class validating_handler {
 public:
  explicit validating_handler(json_document& document) : document_(document) {}

  /// The reason why this handler aborted parsing, if it did.
  std::optional<decode_error_kind> error() const { return error_; }

  bool Null() { return document_.Null(); }
  bool Bool(bool value) { return document_.Bool(value); }
  bool Int64(std::int64_t value) { return document_.Int64(value); }
  bool Uint64(std::uint64_t value) { return document_.Uint64(value); }
  bool Double(double value) { return document_.Double(value); }
  bool String(const char* text, rapidjson::SizeType size, bool copy) {
    return check_utf8(text, size) && document_.String(text, size, copy);
  }
  bool Key(const char* text, rapidjson::SizeType size, bool copy) {
    return check_utf8(text, size) && document_.Key(text, size, copy);
  }
  bool StartObject() { return enter() && document_.StartObject(); }
  bool EndObject(rapidjson::SizeType members) {
    --depth_;
    return document_.EndObject(members);
  }
  bool StartArray() { return enter() && document_.StartArray(); }
  bool EndArray(rapidjson::SizeType elements) {
    --depth_;
    return document_.EndArray(elements);
  }

 private:
  bool stop(decode_error_kind kind) {
    error_ = kind;
    return false;
  }

  bool enter() { return ++depth_ <= max_depth || stop(decode_error_kind::too_deep); }

  bool check_utf8(const char* text, rapidjson::SizeType size) {
    return is_utf8({text, size}) || stop(decode_error_kind::not_utf8);
  }

  json_document& document_;
  std::size_t depth_ = 0;
  std::optional<decode_error_kind> error_;
};

decode_error_kind kind_of(rapidjson::ParseErrorCode code) {
  return code == rapidjson::kParseErrorStringUnicodeSurrogateInvalid ? decode_error_kind::not_utf8
                                                                     : decode_error_kind::malformed;
}

} // namespace

std::variant<const json_value*, decode_error> codec::parser::parse(std::string_view bytes) {
  if (bytes.size() > max_bytes) {
    return decode_error{decode_error_kind::too_long, fmt::format("{} bytes in one message", bytes.size())};
  }
  text_.assign(bytes.begin(), bytes.end());
  text_.push_back('\0');
  document_.SetNull();
  pool_.Clear();

  validating_handler handler(document_);
  rapidjson::InsituStringStream stream(text_.data());
  rapidjson::ParseResult result;
  auto generate = [&](json_document&) {
    result = parse_events<rapidjson::kParseInsituFlag | rapidjson::kParseIterativeFlag>(
        reader_, stream, bytes.size(), handler);
    return !result.IsError();
  };
  document_.Populate(generate);
  if (handler.error()) {
    return decode_error{*handler.error(),
                        fmt::format("{} at byte {}", to_string(*handler.error()), stream.Tell())};
  }
  if (result.IsError()) {
    return decode_error{kind_of(result.Code()),
                        fmt::format("at byte {}: {}", result.Offset(), describe_error(result, bytes))};
  }
  return &document_;
}

} // namespace troupe::json
