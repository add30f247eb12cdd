#include "actors/json/simulator_codec.hpp"

#include "actors/json/keys.hpp"
#include "actors/json/reading.hpp"
#include "actors/json/writer.hpp"
#include "protocol/utf8.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::json {

namespace {

/// SAX handler that captures the known top-level fields and skips everything else.
class envelope_handler : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, envelope_handler> {
 public:
  std::optional<std::string> src, dst, leader, type, mid, value;
  bool is_object = false;

  bool Default() {
    on_non_string();
    return true;
  }
  bool String(const char* text, rapidjson::SizeType length, bool) {
    if (depth_ == 1 && target_ != nullptr)
      target_->emplace(text, length);
    target_ = nullptr;
    return true;
  }
  bool Key(const char* text, rapidjson::SizeType length, bool) {
    if (depth_ == 1)
      target_ = slot({text, length});
    return true;
  }
  bool StartObject() {
    is_object = is_object || depth_ == 0;
    return enter();
  }
  bool StartArray() { return enter(); }
  bool EndObject(rapidjson::SizeType) { return leave(); }
  bool EndArray(rapidjson::SizeType) { return leave(); }

 private:
  std::optional<std::string>* slot(std::string_view key) {
    if (key == keys::from)
      return &src;
    if (key == keys::to)
      return &dst;
    if (key == keys::leader)
      return &leader;
    if (key == keys::type)
      return &type;
    if (key == keys::mid)
      return &mid;
    return key == keys::value ? &value : nullptr;
  }
  /// Handles a non-string value. The last duplicate key wins, whatever its type. Replicas may use numeric
  /// types for peer messages.
  void on_non_string() {
    if (depth_ == 1 && target_ == &type)
      type = "(not a string)";
    else if (depth_ == 1 && target_ != nullptr)
      target_->reset();
    target_ = nullptr;
  }
  bool enter() {
    on_non_string();
    ++depth_;
    return true;
  }
  bool leave() {
    --depth_;
    return true;
  }

  std::optional<std::string>* target_ = nullptr;
  std::size_t depth_ = 0;
};

message_kind kind_of(std::string_view type) {
  if (type == "hello")
    return message_kind::hello;
  if (type == "ok")
    return message_kind::ok;
  if (type == "redirect")
    return message_kind::redirect;
  return type == "fail" ? message_kind::fail : message_kind::other;
}

/// The course simulator compares ids as strings, so a lowercase id matches no replica.
std::optional<replica_id> parse_any_id(const std::string& text) {
  const bool is_lowercase = text.size() == 4 && std::any_of(text.begin(), text.end(),
                                                            [](char ch) { return ch >= 'a' && ch <= 'f'; });
  return is_lowercase && text.find_first_not_of("0123456789ABCDEFabcdef") == text.npos
             ? std::optional(unknown_replica)
             : parse_id(text);
}

std::optional<replica_id> id_field(const std::optional<std::string>& text, std::string_view name,
                                   std::string& error) {
  const auto id = text ? parse_any_id(*text) : std::nullopt;
  if (!id)
    error = fmt::format("{} is {}", name, text ? "not four hexadecimal digits" : "missing");
  return id;
}

} // namespace

std::optional<replica_id> parse_id(std::string_view text) {
  const auto id = parse_replica_id(text);
  return id && to_string(*id) == text ? id : std::nullopt; // the course uses uppercase ids
}

std::optional<envelope> parse_envelope(std::string_view datagram, std::string& error) {
  if (!is_utf8(datagram)) {
    error = "not UTF-8";
    return std::nullopt;
  }
  // Parsing one copy in situ is cheaper than copying each string.
  std::string copy(datagram);
  rapidjson::InsituStringStream stream(copy.data());
  sax_reader reader;
  envelope_handler handler;
  // Parse iteratively, so that deep nesting cannot overflow the stack.
  constexpr unsigned flags = rapidjson::kParseIterativeFlag | rapidjson::kParseInsituFlag;
  const auto result = parse_events<flags, non_finite::allowed>(reader, stream, copy.size(), handler);
  if (result.IsError()) {
    error = fmt::format("not JSON: {} (at byte {})", describe_error(result, datagram), result.Offset());
    return std::nullopt;
  }
  if (!handler.is_object) {
    error = "not a JSON object";
    return std::nullopt;
  }
  const auto src = id_field(handler.src, "src", error);
  const auto dst = src ? id_field(handler.dst, "dst", error) : std::nullopt;
  const auto leader = dst ? id_field(handler.leader, "leader", error) : std::nullopt;
  if (!leader)
    return std::nullopt;
  if (!handler.type) {
    error = "type is missing";
    return std::nullopt;
  }
  const auto kind = kind_of(*handler.type);
  return envelope{
      *src, *dst, *leader, kind, std::move(*handler.type), std::move(handler.mid), std::move(handler.value)};
}

std::string write_request(const request_header& header, const command& cmd) {
  const bool is_get = cmd.size() == 2 && cmd[0] == "GET";
  const bool is_put = cmd.size() == 3 && cmd[0] == "SET";
  std::string out;
  json_writer writer(out);
  writer.start_object();
  writer.member(keys::from, to_string(header.client));
  writer.member(keys::to, to_string(header.replica));
  writer.member(keys::leader, to_string(header.leader));
  writer.member(keys::type, is_get ? types::get : is_put ? types::put : types::command);
  writer.member(keys::mid, header.mid);
  if (is_get || is_put) {
    writer.member(keys::key, cmd[1]);
  } else {
    writer.key(keys::args);
    writer.start_array();
    for (std::size_t n = 0; n < cmd.size(); ++n)
      writer.string(cmd[n]);
    writer.end_array();
  }
  if (is_put)
    writer.member(keys::value, cmd[2]);
  writer.end_object();
  return out;
}

} // namespace troupe::json
