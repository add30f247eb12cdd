#include "app/sim/runs/message_fields.hpp"

#include "actors/json/reading.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/types.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <fmt/format.h>
#include <span>

namespace troupe::sim {

namespace {

using json_node = json::json_value;

/// The usual names of the sender's term, most likely first, in the form that `normalized_name` returns.
constexpr std::array<std::string_view, 13> term_names = {
    "term",   "currentterm", "curterm",    "currterm",      "termnumber",   "termnum",  "termid",
    "myterm", "senderterm",  "leaderterm", "candidateterm", "followerterm", "voterterm"};
constexpr std::array<std::string_view, 2> leader_names = {"leader", "leaderid"};
/// How many objects may enclose the term, besides the message itself.
constexpr int max_term_depth = 2;

bool parse_object(json::json_document& document, std::string_view text) {
  return !json::parse_document(document, text, json::non_finite::allowed).IsError() && document.IsObject();
}

std::string_view view_of(const json_node& text) { return {text.GetString(), text.GetStringLength()}; }

/// Makes `currentTerm`, `current_term` and `CURRENT-TERM` equal.
std::string normalized_name(const json_node& name) {
  std::string letters;
  for (const char ch : view_of(name))
    if (std::isalnum(static_cast<unsigned char>(ch)) != 0)
      letters += static_cast<char>(std::tolower(static_cast<unsigned char>(ch)));
  return letters;
}

const json_node* find_any(const json_node& object, std::span<const std::string_view> names) {
  const json_node* best = nullptr;
  for (const auto& item : object.GetObject()) {
    const auto found = std::find(names.begin(), names.end(), normalized_name(item.name));
    if (found == names.end() || item.value.IsNull())
      continue;
    best = &item.value;
    names = {names.begin(), found};
  }
  return best;
}

std::optional<std::uint64_t> parse_count(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

std::optional<std::uint64_t> count_in(const json_node& node) {
  if (node.IsString())
    return parse_count(view_of(node));
  return node.IsUint64() ? std::optional(node.GetUint64()) : std::nullopt;
}

/// A null counts as missing, and 7.0 is "7".
std::optional<std::string> member_text(const json_node& object, const char* name) {
  const auto found = object.FindMember(name);
  if (found == object.MemberEnd() || found->value.IsNull())
    return std::nullopt;
  if (found->value.IsString())
    return std::string(view_of(found->value));
  if (found->value.IsInt64())
    return std::to_string(found->value.GetInt64());
  return found->value.IsNumber() ? fmt::format("{:.17g}", found->value.GetDouble())
                                 : "(not a string or a number)";
}

/// A log entry has a term too, but not the sender's.
bool names_log_entries(const json_node& name) {
  const auto letters = normalized_name(name);
  const auto has = [&](const char* part) { return letters.find(part) != letters.npos; };
  return !has("append") && (has("entr") || has("log") || has("prev") || has("last"));
}

bool is_log_entry(const json_node& object) {
  return object.HasMember("key") || object.HasMember("op") || object.HasMember("command");
}

std::optional<std::uint64_t> guess_term(const json_node& object, int depth) {
  if (const auto* term = find_any(object, term_names))
    return count_in(*term);
  if (depth == max_term_depth)
    return std::nullopt;
  for (const auto& item : object.GetObject()) {
    if (names_log_entries(item.name))
      continue;
    json::json_document decoded; // some replicas encode their payload as a string
    const bool is_encoded = item.value.IsString() && view_of(item.value).starts_with('{') &&
                            parse_object(decoded, view_of(item.value));
    const json_node& nested = is_encoded ? decoded : item.value;
    if (!nested.IsObject() || is_log_entry(nested))
      continue;
    if (const auto term = guess_term(nested, depth + 1))
      return term;
  }
  return std::nullopt;
}

message_fields read_course_fields(const json_node& message) {
  message_fields fields;
  fields.mid = member_text(message, "MID").value_or("");
  fields.leader = member_text(message, "leader").value_or("");
  fields.value = member_text(message, "value");
  return fields;
}

/// Maelstrom has no member for the leader, but many nodes add one.
std::string leader_in(const json_node& body) {
  const auto* leader = find_any(body, leader_names);
  if (!leader || !leader->IsString() || !view_of(*leader).starts_with('n'))
    return {};
  const auto number = parse_count(view_of(*leader).substr(1));
  return number && *number < no_replica.value ? to_string(replica_id{static_cast<std::uint16_t>(*number)})
                                              : std::string();
}

message_fields read_maelstrom_fields(const json_node& body) {
  const auto type = member_text(body, "type");
  message_fields fields;
  fields.mid = member_text(body, "in_reply_to").value_or(member_text(body, "msg_id").value_or(""));
  fields.leader = leader_in(body);
  fields.value = member_text(body, type == "cas" ? "to" : "value");
  if (type == "cas")
    fields.expected = member_text(body, "from");
  if (type == "error" && body.HasMember("code") && body["code"].IsUint64())
    fields.error = body["code"].GetUint64();
  return fields;
}

} // namespace

message_fields read_fields(std::string_view bytes) {
  json::json_document message;
  if (!parse_object(message, bytes)) {
    message_fields fields;
    fields.type = trace::peek_member(bytes, "type");
    fields.mid = trace::peek_member(bytes, "MID");
    return fields;
  }
  const json_node& envelope = message;
  const auto body = envelope.FindMember("body");
  const bool is_maelstrom =
      !message.HasMember("dst") && body != envelope.MemberEnd() && body->value.IsObject();
  const json_node& payload = is_maelstrom ? body->value : message;
  auto fields = is_maelstrom ? read_maelstrom_fields(payload) : read_course_fields(payload);
  fields.type = member_text(payload, "type").value_or("");
  fields.key = member_text(payload, "key").value_or("");
  fields.term = guess_term(payload, 0);
  return fields;
}

} // namespace troupe::sim
