#include "testkit/course/maelstrom.hpp"

#include "actors/json/reading.hpp"
#include "actors/json/writer.hpp"
#include "protocol/quote.hpp"
#include "testkit/course/client_pool.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>

namespace troupe::course::maelstrom {

namespace {

std::string name_of(replica_id id) {
  return is_client(id) ? fmt::format("c{}", id.value - first_client) : fmt::format("n{}", id.value);
}

std::optional<std::uint64_t> parse_number(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return std::to_string(number) == text ? std::optional(number) : std::nullopt;
}

std::optional<replica_id> id_of(std::string_view name) {
  const auto number = name.empty() ? std::nullopt : parse_number(name.substr(1));
  if (number && name[0] == 'c' && *number < max_client_ids)
    return client_id(*number);
  if (number && name[0] == 'n' && *number < first_client)
    return replica_id{static_cast<std::uint16_t>(*number)};
  return std::nullopt;
}

const json::json_value* find(const json::json_value& object, const char* name) {
  const auto found = object.FindMember(name);
  return found == object.MemberEnd() ? nullptr : &found->value;
}

std::optional<std::string> string_in(const json::json_value& object, const char* name) {
  const auto* const value = find(object, name);
  return value && value->IsString() ? std::optional(std::string(value->GetString(), value->GetStringLength()))
                                    : std::nullopt;
}

/// For Maelstrom, neither "7" nor 7.0 equals 7.
std::optional<std::string> integer_in(const json::json_value& object, const char* name) {
  const auto* const value = find(object, name);
  return value && value->IsInt64() ? std::optional(std::to_string(value->GetInt64())) : std::nullopt;
}

/// Returns an error, or an empty string. So do the next two functions.
std::string check_members(const json::json_value& object, std::string_view owner,
                          std::initializer_list<std::string_view> allowed) {
  for (const auto& member : object.GetObject())
    if (const std::string_view name(member.name.GetString(), member.name.GetStringLength());
        std::ranges::find(allowed, name) == allowed.end())
      return fmt::format("Maelstrom allows no member {} in {}", quote(name), owner);
  return {};
}

std::string read_address(const json::json_value& message, const char* name, std::size_t nodes,
                         replica_id& id) {
  const auto text = string_in(message, name);
  if (!text)
    return fmt::format("{} is {}", name, message.HasMember(name) ? "not a string" : "missing");
  const auto found = id_of(*text);
  if (!found || (!is_client(*found) && found->value >= nodes))
    return fmt::format("{} {} is neither a node nor a client", name, quote(*text));
  id = *found;
  return {};
}

std::string read_reply(const json::json_value& body, json::envelope& message) {
  message.kind = message.type == "error" ? json::message_kind::fail : json::message_kind::ok;
  message.mid = integer_in(body, "in_reply_to");
  if (!message.mid)
    return "a reply needs the integer in_reply_to";
  if (const auto* const code = find(body, "code"); code && code->IsInt64())
    message.error_code = code->GetInt64();
  if (message.type != "read_ok" && message.type != "write_ok" && message.type != "cas_ok")
    return {};
  if (body.HasMember("msg_id") && !integer_in(body, "msg_id"))
    return "msg_id is not an integer";
  if (message.type != "read_ok")
    return check_members(body, message.type, {"type", "in_reply_to", "msg_id"});
  message.value = integer_in(body, "value");
  if (const auto* const value = find(body, "value"); !value || (!message.value && !value->IsNull()))
    return "read_ok needs the value as it was written, which is an integer";
  return check_members(body, message.type, {"type", "in_reply_to", "msg_id", "value"});
}

void write_scalar(json::json_writer& out, std::string_view name, const std::string& text) {
  if (const auto number = parse_number(text))
    out.member(name, *number);
  else
    out.member(name, text);
}

template <class Fill>
std::string write_message(replica_id from, replica_id to, Fill fill_body) {
  std::string text;
  json::json_writer out(text);
  out.object([&] {
    out.member("src", name_of(from));
    out.member("dest", name_of(to));
    out.key("body");
    out.object([&] { fill_body(out); });
  });
  return text;
}

} // namespace

std::optional<json::envelope> parse(std::string_view line, std::size_t nodes, std::string& error) {
  json::json_document document;
  if (json::parse_document(document, line).IsError() || !document.IsObject()) {
    error = "not a JSON object (a node must log to standard error)";
    return std::nullopt;
  }
  const auto body = document.FindMember("body");
  if (body == document.MemberEnd() || !body->value.IsObject()) {
    error = "body is missing";
    return std::nullopt;
  }
  json::envelope message;
  message.leader = no_replica;
  message.type = string_in(body->value, "type").value_or("(no type)");
  error = read_address(document, "dest", nodes, message.dst);
  if (error.empty())
    error = read_address(document, "src", nodes, message.src);
  if (error.empty())
    error = check_members(document, "a message", {"src", "dest", "body", "id"});
  if (error.empty() && is_client(message.dst))
    error = read_reply(body->value, message);
  return error.empty() ? std::optional(std::move(message)) : std::nullopt;
}

std::string request_type(history::operation_kind kind) {
  using enum history::operation_kind;
  return kind == put ? "write" : kind == cas ? "cas" : "read";
}

std::string write_init(replica_id node, std::size_t nodes) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < nodes; ++i)
    names.push_back(name_of({static_cast<std::uint16_t>(i)}));
  return write_message(client_id(0), node, [&](json::json_writer& body) {
    body.member("type", "init");
    body.member("msg_id", init_id);
    body.member("node_id", name_of(node));
    body.member("node_ids", names);
  });
}

std::string write_request(replica_id client, replica_id node, std::uint64_t msg_id,
                          const history::operation& operation) {
  const bool is_put = operation.kind == history::operation_kind::put;
  const bool is_cas = operation.kind == history::operation_kind::cas;
  return write_message(client, node, [&](json::json_writer& body) {
    body.member("type", request_type(operation.kind));
    body.member("msg_id", msg_id);
    write_scalar(body, "key", operation.key);
    if (is_cas)
      write_scalar(body, "from", operation.expected);
    if (is_put || is_cas)
      write_scalar(body, is_put ? "value" : "to", operation.value);
  });
}

replica_id leader_guess::on_message(replica_id sender) {
  senders_.push_back(sender);
  ++counts_[sender.value];
  if (senders_.size() > window_) {
    --counts_[senders_.front().value];
    senders_.pop_front();
  }
  return {static_cast<std::uint16_t>(std::ranges::max_element(counts_) - counts_.begin())};
}

} // namespace troupe::course::maelstrom
