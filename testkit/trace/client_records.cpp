// Finds the clients' requests, their entries and their replies in the records of a replica or a server; see
// docs/internals/trace_format.md.

#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <charconv>

namespace troupe::trace {

namespace {

value string_value(std::string_view text) { return {std::string(text), true, {}, {}}; }
value object_value(std::vector<member> members) { return {{}, false, std::move(members), {}}; }

// These two spare the copies of whole trees.
value take(value object, std::string_view name) {
  const auto found = std::ranges::find(object.members, name, &member::name);
  return found == object.members.end() ? value() : std::move(found->val);
}
std::vector<value> only(value item) {
  std::vector<value> list;
  list.push_back(std::move(item));
  return list;
}

/// The id that labels the log entries of a server's request.
value request_label(const value& batch, const value& key) {
  return object_value({{"client", string_value(batch["session"].text + '/' + key["client"].text)},
                       {"MID", string_value(key["ticket"].text)}});
}

/// The command that stands for a server's operation, as in the records of its log entry.
value command_of(const value& operation) {
  const auto& type = operation["type"].text;
  if (type == "run_command")
    return operation["command"];
  auto args = type == "watch_keys" ? operation["keys"] : value();
  const auto name = type == "watch_keys" ? "WATCH" : type == "run_transaction" ? "EXEC" : type;
  args.items.insert(args.items.begin(), string_value(name));
  return args;
}

std::vector<value> server_requests(const value& batch) {
  std::vector<value> requests;
  for (const auto& request : batch["requests"].items)
    if (request.has("operation"))
      requests.push_back(object_value({{"id", request_label(batch, request["key"])},
                                       {"command", command_of(request["operation"])},
                                       {"database", request["database"]},
                                       {"operation", request["operation"]},
                                       {"may_be_stale", request["may_be_stale"]}}));
  return requests;
}

/// Whether the router produced this reply in place of the keyspace's.
bool is_router_error(std::string_view reply) {
  return reply.starts_with("-TIMEOUT ") || reply.starts_with("-CLUSTERDOWN ") ||
         reply.starts_with("-MASTERDOWN ") || reply.starts_with("-LOADING ") ||
         reply.starts_with("-ERR This command was executed, but its reply was dropped");
}

/// The text of a string, number or status, and "" for null. Other replies are returned as they are.
std::string_view without_framing(std::string_view reply) {
  constexpr std::string_view line_end = "\r\n";
  const auto first_line = reply.find(line_end);
  if (first_line == reply.npos)
    return reply;
  if (!reply.starts_with('$'))
    return first_line > 0 && first_line + line_end.size() == reply.size() ? reply.substr(1, first_line - 1)
                                                                          : reply;
  reply.remove_prefix(first_line + line_end.size());
  return reply.substr(0, reply.size() - (reply.ends_with(line_end) ? line_end.size() : 0));
}

std::vector<value> server_replies(const value& batch) {
  std::vector<value> replies;
  for (const auto& response : batch["responses"].items) {
    if (response["type"].text != "store_reply")
      continue;
    const auto& bytes = response["bytes"];
    const bool has_failed = is_router_error(bytes.text);
    replies.push_back(
        object_value({{"type", string_value(has_failed ? "client_fail" : "client_ok")},
                      {"id", request_label(batch, response["key"])},
                      {has_failed ? "reason" : "result", string_value(without_framing(bytes.text))},
                      {"bytes", bytes}}));
  }
  return replies;
}

} // namespace

std::vector<value> requests_in(const trace_record& record) {
  if (record.kind != event_kind::message) // a foreign replica may give its messages any type
    return {};
  if (record.type == "client_request")
    return only(parse(record.content));
  if (record.type == "request_batch")
    return server_requests(parse(record.content));
  if (record.type == "from_router") {
    auto messages = take(parse(record.content), "messages").items;
    std::erase_if(messages, [](const value& message) { return message["type"].text != "node_request"; });
    return messages;
  }
  return record.type == "client_requests" ? take(parse(record.content), "list").items : std::vector<value>();
}

std::span<const value> logged_requests(const value& payload) {
  if (payload.has("command"))
    return {&payload, 1};
  return payload["writes"].items;
}

std::vector<value> replies_in(const trace_record& record) {
  if (record.kind != event_kind::message)
    return {};
  if (record.type == "send_reply")
    return only(take(parse(record.content), "reply"));
  return record.type == "response_batch" ? server_replies(parse(record.content)) : std::vector<value>();
}

std::uint64_t last_index_in(const trace_record& record) {
  if (record.kind != event_kind::message || record.to != "router")
    return 0;
  if (record.type == "install_snapshot")
    return parse(record.content)["snapshot"]["last_index"].number();
  if (record.type != "committed")
    return 0;
  // Most of these records repeat known entries, so it pays not to parse them. The recorder writes an entry's
  // index directly after its term, and within a string the quotes would be escaped.
  constexpr std::string_view term = R"({"term":)", index = R"(,"index":)";
  const auto content = record.content.view();
  if (const auto at = content.rfind(term); at != content.npos) {
    auto rest = content.substr(at + term.size());
    rest.remove_prefix(std::min(rest.size(), rest.find(',')));
    if (std::uint64_t last = 0;
        rest.starts_with(index) &&
        std::from_chars(rest.data() + index.size(), rest.data() + rest.size(), last).ec == std::errc())
      return last;
  }
  const auto entries = take(parse_without_payloads(content), "entries").items;
  return entries.empty() ? 0 : entries.back()["index"].number();
}

void for_each_commit(const timeline& run,
                     const std::function<void(const trace_record&, const value& entry)>& function) {
  std::uint64_t committed = 0;
  for (const auto& record : run.records())
    if (record.type == "committed" && last_index_in(record) > committed)
      for (const auto content = parse(record.content); const auto& entry : content["entries"].items)
        if (const auto index = entry["index"].number(); index > committed) {
          committed = index;
          function(record, entry);
        }
}

command read_command(const value& args) {
  std::vector<std::string> words;
  for (const auto& arg : args.items)
    words.push_back(arg.bytes());
  return command(std::vector<std::string_view>(words.begin(), words.end()));
}

} // namespace troupe::trace
