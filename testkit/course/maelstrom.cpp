#include "testkit/course/maelstrom.hpp"

#include "actors/json/rapidjson.hpp"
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
  if (number && name[0] == 'c' && *number < client_count)
    return client_id(*number);
  if (number && name[0] == 'n' && *number < first_client)
    return replica_id{static_cast<std::uint16_t>(*number)};
  return std::nullopt;
}

/// A string or a number as text. Some languages have only floating-point numbers, so 7.0 is "7".
std::optional<std::string> scalar(const json::json_value& object, const char* name) {
  const auto found = object.FindMember(name);
  if (found == object.MemberEnd())
    return std::nullopt;
  const auto& value = found->value;
  if (value.IsString())
    return std::string(value.GetString(), value.GetStringLength());
  return value.IsNumber() ? std::optional(fmt::format("{:.17g}", value.GetDouble())) : std::nullopt;
}

void read_reply(const json::json_value& body, json::envelope& message) {
  message.kind = message.type == "error" ? json::message_kind::fail : json::message_kind::ok;
  message.mid = scalar(body, "in_reply_to");
  message.value = scalar(body, "value");
  if (const auto code = parse_number(scalar(body, "code").value_or("")))
    message.error_code = static_cast<std::int64_t>(*code);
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

std::optional<json::envelope> parse(std::string_view line, std::string& error) {
  json::json_document document;
  // Parse iteratively, so that deep nesting cannot overflow the stack.
  document.Parse<rapidjson::kParseIterativeFlag>(line.data(), line.size());
  if (document.HasParseError() || !document.IsObject()) {
    error = "not a JSON object (a node must log to standard error)";
    return std::nullopt;
  }
  const auto body = document.FindMember("body");
  if (body == document.MemberEnd() || !body->value.IsObject()) {
    error = "body is missing";
    return std::nullopt;
  }
  const auto dest = scalar(document, "dest");
  const auto to = dest ? id_of(*dest) : std::nullopt;
  if (!to) {
    error = dest ? fmt::format("dest {} is neither a node nor a client", quote(*dest)) : "dest is missing";
    return std::nullopt;
  }
  json::envelope message;
  message.dst = *to;
  message.leader = no_replica;
  message.type = scalar(body->value, "type").value_or("(no type)");
  if (is_client(*to))
    read_reply(body->value, message);
  return message;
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
    body.member("type", is_put ? "write" : is_cas ? "cas" : "read");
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
