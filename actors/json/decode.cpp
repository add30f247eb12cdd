#include "actors/json/decode.hpp"

#include "actors/json/keys.hpp"
#include "actors/json/value_reader.hpp"
#include "protocol/validation.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::json {
namespace {

/// The fields common to all messages. They determine how the rest is decoded.
struct inbound_header {
  std::string_view from, to, type;
};

decode_error with_context(const inbound_header& header, const decode_error& error) {
  return {error.kind,
          fmt::format("{} from {}: {}", quote_name(header.type), quote_name(header.from), error.text)};
}

std::string_view string_field(value_reader& reader, const json_value& root, std::string_view name) {
  const json_value* found = reader.find(root, name);
  if (found != nullptr && !found->IsString()) {
    reader.fail(decode_error_kind::wrong_type, fmt::format("{} is not a string", quote_name(name)));
  }
  return found == nullptr || reader.failed() ? std::string_view{} : text_of(*found);
}

decode_result read_from_peer(const json_value& root, const inbound_header& header, replica_id from,
                             const directory& replicas) {
  value_reader reader;
  const auto leader = replicas.find(string_field(reader, root, keys::leader)).value_or(no_replica);
  decode_result result;
  const bool known = with_alternative<peer_message>(header.type, [&](auto message) {
    reader.read_fields(root, message);
    if constexpr (std::is_same_v<decltype(message), append_request>) {
      reader.read_entries(message);
    }
    result = from_peer{from, leader, std::move(message)};
  });
  if (!known) {
    reader.fail(decode_error_kind::unknown_type, "unknown message type");
  }
  if (reader.failed()) {
    return with_context(header, reader.error());
  }
  if (const auto valid = validate_message(std::get<from_peer>(result).message); !valid) {
    return with_context(header, {decode_error_kind::inconsistent, std::string(valid.error())});
  }
  return result;
}

bool is_request(std::string_view type) {
  return type == types::get || type == types::put || type == types::command;
}

bool is_peer_message(std::string_view type) {
  return type == types::hello || with_alternative<peer_message>(type, [](const auto&) {});
}

command read_command(value_reader& reader, const json_value& root, std::string_view type) {
  if (type == types::command) {
    const json_value* args = reader.find(root, keys::args);
    if (args && (!args->IsArray() || args->Empty()))
      reader.fail(decode_error_kind::wrong_type,
                  fmt::format("{} is not a non-empty array", quote_name(keys::args)));
    return reader.failed() ? command{} : reader.read_args(*args, 0);
  }
  const auto key = string_field(reader, root, keys::key);
  if (type == types::get)
    return {"GET", key};
  return {"SET", key, string_field(reader, root, keys::value)};
}

decode_result read_request(const json_value& root, const inbound_header& header, const limits& transport) {
  value_reader reader;
  client_request request;
  request.id.mid = string_field(reader, root, keys::mid);
  request.id.client = header.from;
  if (reader.failed()) {
    return with_context(header, reader.error());
  }
  if (json_bytes(request.id.client) + json_bytes(request.id.mid) > max_request_id_bytes) {
    return with_context(header,
                        {decode_error_kind::out_of_range,
                         fmt::format("sender and MID are longer than {} bytes", max_request_id_bytes)});
  }
  request.command = read_command(reader, root, header.type);
  if (reader.failed()) {
    return invalid_request{std::move(request.id), reader.error().text};
  }
  if (header.type != types::get) {
    if (auto fits = check_request_size(request, transport.max_datagram_bytes); !fits) {
      return invalid_request{std::move(request.id), std::move(fits.error())};
    }
  }
  return request;
}

decode_result read_from_client(const json_value& root, const inbound_header& header,
                               const limits& transport) {
  if (header.from.empty() || parse_replica_id(header.from) == no_replica) {
    return with_context(header, {decode_error_kind::foreign_sender, "invalid client id"});
  }
  if (is_request(header.type)) {
    return read_request(root, header, transport);
  }
  if (is_peer_message(header.type)) {
    return with_context(header, {decode_error_kind::foreign_sender, "peer message from a client"});
  }
  return with_context(header, {decode_error_kind::unknown_type, "unknown request type"});
}

decode_result read_from_member(const json_value& root, const inbound_header& header, replica_id from,
                               const directory& replicas) {
  if (from == replicas.self()) {
    return with_context(header, {decode_error_kind::foreign_sender, "sender is this replica"});
  }
  if (header.type == types::hello) {
    return ignored_message{};
  }
  if (is_request(header.type)) {
    return with_context(header, {decode_error_kind::foreign_sender, "client request from a replica"});
  }
  return read_from_peer(root, header, from, replicas);
}

} // namespace

decode_result read_message(const json_value& root, const directory& replicas, const limits& transport) {
  if (!root.IsObject()) {
    return decode_error{decode_error_kind::not_an_object, "not a JSON object"};
  }
  value_reader reader;
  const inbound_header header{string_field(reader, root, keys::from), string_field(reader, root, keys::to),
                              string_field(reader, root, keys::type)};
  if (reader.failed()) {
    return reader.error();
  }
  if (const auto to = parse_replica_id(header.to); to != replicas.self() && to != no_replica) {
    return with_context(
        header, {decode_error_kind::not_for_us, fmt::format("addressed to {}", quote_name(header.to))});
  }
  const auto member = replicas.find(header.from);
  return member ? read_from_member(root, header, *member, replicas)
                : read_from_client(root, header, transport);
}

std::expected<void, std::string> check_request_size(const client_request& request, std::size_t max_bytes) {
  auto needed = append_overhead_bytes + wire_bytes(request);
  for (std::size_t n = 0; n < request.command.size(); ++n)
    needed = std::max(needed, reply_overhead_bytes + max_request_id_bytes + json_bytes(request.command[n]));
  if (needed <= max_bytes)
    return {};
  return std::unexpected(
      fmt::format("request too large: needs a message of {} bytes, the limit is {}", needed, max_bytes));
}

} // namespace troupe::json
