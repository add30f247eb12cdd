#include "testkit/diagnosis/protocol.hpp"

#include "actors/json/writer.hpp"
#include "testkit/course/scenario_fields.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <fmt/format.h>

namespace troupe::diagnosis {

namespace {

constexpr std::array<std::string_view, 8> role_names{
    "vote_request", "pre_vote_request", "vote",           "vote_refusal",
    "append",       "append_ack",       "append_refusal", "other"};

constexpr std::array<std::string_view, 6> position_names{"prev_index",  "prev_term",  "commit_index",
                                                         "match_index", "last_index", "last_term"};

position_field parse_position(const std::string& text) {
  const auto sign = text.find_last_of("+-");
  if (sign == text.npos)
    return {text};
  std::uint16_t amount = 0;
  const auto [end, error] = std::from_chars(text.data() + sign + 1, text.data() + text.size(), amount);
  if (error != std::errc() || end != text.data() + text.size())
    return {text};
  return {text.substr(0, sign), text[sign] == '-' ? -amount : amount};
}

std::string read_text(const course::scenario_fields& fields, std::string_view name) {
  const auto& value = fields.at(name);
  if (value.IsBool())
    return value.GetBool() ? "true" : "false";
  if (value.IsInt64())
    return std::to_string(value.GetInt64());
  if (!value.IsString())
    fields.reject(name, "must be a string, an integer, true or false");
  return {value.GetString(), value.GetStringLength()};
}

pattern read_pattern(const course::scenario_fields& fields) {
  std::apply(
      [&](auto... names) {
        fields.allow_only({"type", "where", "term", "entries", names...});
      },
      position_names);
  pattern result{read_text(fields, "type")};
  if (fields.has("where")) {
    const auto where = fields.child("where");
    for (const auto& member : fields.at("where").GetObject()) {
      const std::string name(member.name.GetString(), member.name.GetStringLength());
      result.where[name] = read_text(where, name);
    }
  }
  if (fields.has("term"))
    result.term = read_text(fields, "term");
  if (fields.has("entries"))
    result.entries = read_text(fields, "entries");
  for (std::size_t which = 0; which < position_names.size(); ++which)
    if (fields.has(position_names.at(which)))
      result.positions[static_cast<position>(which)] =
          parse_position(read_text(fields, position_names.at(which)));
  return result;
}

std::string format_pattern(const pattern& item) {
  std::string text;
  json::json_writer out(text);
  out.object([&] {
    out.member("type", item.type);
    if (!item.where.empty())
      out.member("where", item.where);
    if (!item.term.empty())
      out.member("term", item.term);
    if (!item.entries.empty())
      out.member("entries", item.entries);
    for (const auto& [which, source] : item.positions)
      out.member(to_string(which), to_string(source));
  });
  return text;
}

/// Without a known field, anything but a few plain fields may be an entry.
bool has_no_entries(const message_body& body, const std::string& entries) {
  constexpr std::size_t max_plain_bytes = 8;
  if (!body.puts.empty())
    return false;
  if (const auto* list = body.find(entries))
    return list->is_empty && !list->text.empty(); // an empty value may be a no-op's
  return body.undecoded_bytes <= max_plain_bytes && std::ranges::none_of(body.fields, [](const field& item) {
           return (item.is_list && !item.is_empty) || item.name.find('.') != std::string::npos;
         });
}

/// Leaves room for arithmetic.
std::optional<std::int64_t> read_term(const message_body& body, const std::string& name) {
  const auto term = body.number(name);
  return term > INT64_MIN / 2 && term < INT64_MAX / 2 ? term : std::nullopt;
}

} // namespace

std::string_view to_string(role part) { return role_names.at(static_cast<std::size_t>(part)); }

std::string_view to_string(position which) { return position_names.at(static_cast<std::size_t>(which)); }

std::string to_string(const position_field& item) {
  return item.offset == 0 ? item.name : fmt::format("{}{:+}", item.name, item.offset);
}

std::string flag_value(const message& item, std::string_view name) {
  const auto* found = item.body->find(name);
  if (!found)
    return "(absent)";
  const auto named = replica_named(found->text);
  return !named               ? found->text
         : named == item.from ? "(sender)"
         : named == item.to   ? "(receiver)"
                              : "(other replica)";
}

bool pattern::matches(const message& item) const {
  return item.body->type == type && std::ranges::all_of(where, [&](const auto& flag) {
           return flag_value(item, flag.first) == flag.second ||
                  (flag.second == "(present)" && item.body->find(flag.first)) ||
                  (flag.second == "(receiver)" && item.body->number(flag.first) == item.to.value);
         });
}

std::optional<std::int64_t> raft_message::read(position which) const {
  return matched && matched->positions.contains(which) ? read(matched->positions.at(which)) : std::nullopt;
}

std::optional<std::int64_t> raft_message::read(const position_field& source) const {
  constexpr std::int64_t max_position = 100'000;
  const auto value = body->number(source.name);
  return value && *value > -max_position && *value < max_position ? std::optional(*value + source.offset)
                                                                  : std::nullopt;
}

const std::vector<put_index>* raft_message::entries() const {
  static const std::vector<put_index> none;
  if (is_heartbeat)
    return &none;
  const auto* list = part == role::append ? body->find(matched->entries) : nullptr;
  return list && list->entries ? &*list->entries : nullptr;
}

bool protocol::has(role part) const { return patterns.contains(part) && !patterns.at(part).empty(); }

bool protocol::has(position which) const {
  return std::ranges::any_of(patterns, [&](const auto& list) {
    return std::ranges::any_of(list.second, [&](const pattern& item) {
      return item.positions.contains(which) && !item.positions.at(which).name.empty();
    });
  });
}

bool protocol::has_term(role part) const {
  return has(part) &&
         std::ranges::any_of(patterns.at(part), [](const auto& item) { return !item.term.empty(); });
}

std::string_view protocol::why_unrecognized() const {
  const auto doubt_or = [&](role part, std::string_view reason) {
    return doubts.contains(part) ? doubts.at(part) : reason;
  };
  if (!has_term(role::vote_request))
    return doubt_or(role::vote_request, "no message could be identified as a request for votes with a term");
  if (!has(role::vote))
    return doubt_or(role::vote, "no reply could be identified as a vote");
  if (!has_term(role::append))
    return doubt_or(role::append, "no message could be identified as an append with a term");
  return {};
}

raft_message protocol::interpret(const message& item) const {
  for (const auto& [part, list] : patterns)
    for (const auto& candidate : list)
      if (candidate.matches(item))
        return {item, part, read_term(*item.body, candidate.term),
                part == role::append && has_no_entries(*item.body, candidate.entries), &candidate};
  return {item};
}

protocol parse_protocol(std::string_view text, const std::string& origin) {
  constexpr auto kind = "protocol file";
  const auto document = course::parse_json(text, origin, kind);
  const course::scenario_fields root(document, origin, "", kind);
  std::apply([&](auto... names) { root.allow_only({names...}); }, role_names);
  protocol result;
  for (std::size_t part = 0; part < role_names.size(); ++part) {
    const auto name = role_names.at(part);
    if (!root.has(name))
      continue;
    if (!root.at(name).IsArray())
      root.reject(name, "must be an array of objects");
    auto& list = result.patterns[static_cast<role>(part)];
    for (const auto& item : root.at(name).GetArray())
      list.push_back(read_pattern({item, origin, fmt::format("{}[{}]", name, list.size()), kind}));
  }
  return result;
}

std::string format_protocol(const protocol& known) {
  std::string text;
  for (const auto& [part, list] : known.patterns) {
    text += fmt::format("{}\n  \"{}\": [", text.empty() ? "" : ",", to_string(part));
    for (const auto& item : list)
      text += (&item == list.data() ? "" : ", ") + format_pattern(item);
    text += ']';
  }
  return '{' + text + "\n}\n";
}

} // namespace troupe::diagnosis
