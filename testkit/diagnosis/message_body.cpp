#include "testkit/diagnosis/message_body.hpp"

#include "actors/json/reading.hpp"
#include "protocol/quote.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <span>
#include <utility>

namespace troupe::diagnosis {

namespace {

using json_node = json::json_value;

/// A deeper or larger object is data, such as a log, and not a part of the message's schema.
constexpr int max_field_depth = 3;
constexpr std::size_t max_nested_fields = 16;
constexpr std::size_t max_fields = 64;
constexpr std::size_t max_entries = 4096;
constexpr int max_search_depth = 32;
constexpr std::size_t max_field_bytes = 1024;

bool parse_container(json::json_document& document, std::string_view text) {
  const auto first = text.find_first_not_of(" \t\r\n");
  return first != text.npos && (text[first] == '{' || text[first] == '[') &&
         !json::parse_document(document, text, json::non_finite::allowed).IsError();
}

std::string_view view_of(const json_node& text) { return {text.GetString(), text.GetStringLength()}; }

std::optional<std::int64_t> parse_integer(std::string_view text, int base = 10) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

/// Some languages have only floating-point numbers, so 7.0 is "7".
std::string number_text(const json_node& node) {
  return node.IsInt64() ? std::to_string(node.GetInt64()) : fmt::format("{:.17g}", node.GetDouble());
}

std::size_t size_of(const json_node& list) { return list.IsArray() ? list.Size() : list.MemberCount(); }

std::string text_of(const json_node& node) {
  if (node.IsString())
    return std::string(view_of(node).substr(0, max_field_bytes));
  if (node.IsNumber())
    return number_text(node);
  if (node.IsNull() || node.IsBool())
    return node.IsNull() ? "null" : node.GetBool() ? "true" : "false";
  const auto size = size_of(node);
  return size == 0 ? "[]" : fmt::format("[{} item{}]", size, size == 1 ? "" : "s");
}

/// Whether it is a few unnamed fields, such as `[term, granted]` or `[term, index]`.
bool is_tuple(const json_node& node) {
  constexpr std::size_t max_items = 4;
  if (!node.IsArray() || node.Size() > max_items)
    return false;
  return (node.Size() == 2 && node[0].IsNumber() && node[1].IsNumber()) ||
         std::any_of(node.Begin(), node.End(), [](const json_node& item) { return item.IsBool(); });
}

/// The replica after which a member is named. A larger number is rather an index.
std::optional<replica_id> addressee_of(std::string_view name) {
  constexpr std::uint16_t max_replicas = 16;
  const auto named = replica_named(name);
  return named && named->value < max_replicas ? named : std::nullopt;
}

bool is_uuid(std::string_view text) { return text.size() == 36 && std::ranges::count(text, '-') == 4; }

bool is_word_part(char letter) {
  return (letter >= '0' && letter <= '9') || (letter >= 'A' && letter <= 'Z') ||
         (letter >= 'a' && letter <= 'z');
}

class body_reader {
 public:
  body_reader(message_body& body, const client_words& words, replica_id receiver)
      : body_(body), words_(words), receiver_(receiver) {}

  void add_members(const json_node& object, const std::string& prefix, int depth) {
    for (const auto& member : object.GetObject()) {
      const auto addressee = receiver_ == no_replica ? std::nullopt : addressee_of(view_of(member.name));
      body_.has_parts = body_.has_parts || addressee;
      if (addressee && addressee != receiver_)
        continue;
      auto name = prefix + std::string(addressee ? "*" : view_of(member.name));
      if (name == "type")
        body_.type = text_of(member.value);
      else if (name != "src" && name != "dst")
        add_field(std::move(name), member.value, depth);
    }
  }

 private:
  void add_field(std::string name, const json_node& node, int depth) {
    if (node.IsString() && depth < max_field_depth)
      if (json::json_document decoded; parse_container(decoded, view_of(node)))
        return add_field(std::move(name), decoded, depth);
    if (node.IsObject() && depth < max_field_depth && size_of(node) > 0 && size_of(node) <= max_nested_fields)
      return add_members(node, name + '.', depth + 1);
    if (depth < max_field_depth && is_tuple(node)) {
      for (rapidjson::SizeType i = 0; i < node.Size(); ++i)
        add_field(fmt::format("{}.{}", name, i), node[i], depth + 1);
      return;
    }
    field item{std::move(name), text_of(node)};
    item.number = parse_integer(item.text);
    item.is_list = node.IsArray() || node.IsObject();
    item.is_empty = node.IsNull() || item.text.empty() || (item.is_list && size_of(node) == 0);
    const auto known_puts = body_.puts.size();
    const auto undecoded_before = std::exchange(body_.undecoded_bytes, 0);
    if (item.name != "MID")
      item.entries = search_entries(node);
    item.has_put = body_.puts.size() > known_puts;
    item.undecoded_bytes = body_.undecoded_bytes;
    note_undecoded(undecoded_before);
    if (body_.fields.size() < max_fields)
      body_.fields.push_back(std::move(item));
  }

  /// Does what `search` does, and returns field::entries.
  std::optional<std::vector<put_index>> search_entries(const json_node& node) {
    const auto is_entry = [&](const json_node& item) {
      return !item.IsNumber() && !(item.IsString() && words_.values.contains(view_of(item)));
    };
    const auto puts_in = [&](const json_node& item) {
      const auto known_puts = body_.puts.size();
      search(item, 0);
      return std::span(body_.puts).subspan(known_puts);
    };
    if (!node.IsArray() || node.Size() > max_entries || !std::all_of(node.Begin(), node.End(), is_entry)) {
      const auto puts = puts_in(node);
      return puts.size() == 1 && body_.undecoded_bytes <= max_id_bytes
                 ? std::optional(std::vector{puts.front()})
                 : std::nullopt;
    }
    std::vector<put_index> entries;
    for (const auto& item : node.GetArray()) {
      has_get_ = false; // its entry may get the result later
      const auto puts = puts_in(item);
      entries.push_back(puts.empty() || has_get_ ? no_put : std::ranges::max(puts));
    }
    return entries;
  }

  /// Finds the values of puts, and whatever could hide one.
  void search(const json_node& node, int depth) {
    if (depth == max_search_depth) {
      note_undecoded(SIZE_MAX);
    } else if (node.IsString()) {
      search_text(view_of(node), depth);
    } else if (node.IsNumber()) {
      find_value(number_text(node));
    } else if (node.IsObject()) {
      for (const auto& member : node.GetObject()) {
        find_value(view_of(member.name));
        search(member.value, depth + 1);
      }
    } else if (node.IsArray()) {
      for (const auto& item : node.GetArray())
        search(item, depth + 1);
      if (std::all_of(node.Begin(), node.End(), [](const json_node& item) { return item.IsNumber(); }))
        note_undecoded(node.Size());
    }
  }

  void search_text(std::string_view text, int depth) {
    has_get_ = has_get_ || text == "get" || text == "read";
    if (find_value(text) || words_.others.contains(text) || is_uuid(text))
      return;
    if (json::json_document decoded; parse_container(decoded, text))
      return search(decoded, depth + 1);
    note_undecoded(text.size()); // even if it shows values: a fragment may end in the middle of another
    for (auto word = text.begin(); word != text.end();) {
      const auto end = std::find_if_not(word, text.end(), is_word_part);
      find_value({word, end});
      word = std::find_if(end, text.end(), is_word_part);
    }
  }

  bool find_value(std::string_view word) {
    const auto found = words_.values.find(word);
    if (found != words_.values.end())
      body_.puts.push_back(found->second);
    return found != words_.values.end();
  }

  void note_undecoded(std::size_t bytes) { body_.undecoded_bytes = std::max(body_.undecoded_bytes, bytes); }

  message_body& body_;
  const client_words& words_;
  replica_id receiver_;
  bool has_get_ = false;
};

std::string start_of(std::string_view text) {
  constexpr std::size_t max_whole_bytes = 16, prefix_bytes = 8;
  return text.size() <= max_whole_bytes ? printable(text) : printable(text.substr(0, prefix_bytes)) + "...";
}

} // namespace

const field* message_body::find(std::string_view name) const {
  const auto found = std::ranges::find(fields, name, &field::name);
  return found == fields.end() ? nullptr : &*found;
}

std::string_view message_body::text(std::string_view name) const {
  const auto* item = find(name);
  return item ? item->text : std::string_view();
}

std::optional<std::int64_t> message_body::number(std::string_view name) const {
  const auto* item = find(name);
  return item ? item->number : std::nullopt;
}

bool message_body::carries(put_index put) const { return std::ranges::binary_search(puts, put); }

message_body read_body(std::string_view bytes, const client_words& words, replica_id receiver) {
  message_body body;
  json::json_document document;
  if (!parse_container(document, bytes) || !document.IsObject()) {
    body.undecoded_bytes = bytes.size();
    return body;
  }
  const json_node& envelope = document;
  const auto inner = envelope.FindMember("body");
  const bool is_maelstrom =
      !envelope.HasMember("dst") && inner != envelope.MemberEnd() && inner->value.IsObject();
  body_reader(body, words, receiver).add_members(is_maelstrom ? inner->value : envelope, "", 0);
  std::ranges::sort(body.puts);
  body.puts.erase(std::unique(body.puts.begin(), body.puts.end()), body.puts.end());
  return body;
}

std::string describe(const message_body& body) {
  constexpr std::size_t max_line_bytes = 160;
  auto text = printable(body.type);
  for (const auto& item : body.fields) {
    if (text.size() > max_line_bytes)
      return text + " ...";
    text += fmt::format(" {}={}", printable(item.name), item.text.empty() ? "\"\"" : start_of(item.text));
  }
  return text;
}

std::string quote_start(std::string_view text) { return '"' + start_of(text) + '"'; }

std::optional<replica_id> replica_named(std::string_view text) {
  const auto number = text.starts_with('n') ? parse_integer(text.substr(1))
                      : text.size() == 4    ? parse_integer(text, 16)
                                            : std::nullopt;
  if (!number || *number < 0 || *number > no_replica.value)
    return std::nullopt;
  return replica_id{static_cast<std::uint16_t>(*number)};
}

} // namespace troupe::diagnosis
