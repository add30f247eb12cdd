#include "actors/network/json/read.hpp"

#include "actors/network/json/keys.hpp"
#include "actors/network/json/value_reader.hpp"
#include "protocol/contradiction.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::wire {
namespace {

/// The fields common to all messages. They determine how the rest is decoded.
struct heading {
  std::string_view from, to, type;
};

decode_error in_message(const heading& e, const decode_error& problem) {
  return {problem.kind, fmt::format("{} from {}: {}", quote(e.type), quote(e.from), problem.text)};
}

std::string_view string_field(value_reader& reader, const json& root, std::string_view name) {
  const json* found = reader.find(root, name);
  if (found != nullptr && !found->IsString()) {
    reader.fail(decode_problem::wrong_type, fmt::format("{} is not a string", quote(name)));
  }
  return found == nullptr || reader.failed() ? std::string_view{} : text_of(*found);
}

decoded read_from_peer(const json& root, const heading& e, replica_id from, const directory& replicas) {
  value_reader reader;
  const auto leader = replicas.find(string_field(reader, root, keys::leader)).value_or(nobody);
  decoded result;
  const bool known = with_alternative<peer_message>(e.type, [&](auto message) {
    reader.fields(root, message);
    if constexpr (std::is_same_v<decltype(message), append_request>) {
      reader.entries(message);
    }
    result = from_peer{from, leader, std::move(message)};
  });
  if (!known) {
    reader.fail(decode_problem::unknown_type, "unknown message type");
  }
  if (reader.failed()) {
    return in_message(e, reader.problem());
  }
  if (const auto wrong = contradiction(std::get<from_peer>(result).message); !wrong.empty()) {
    return in_message(e, {decode_problem::inconsistent, std::string(wrong)});
  }
  return result;
}

bool is_request(std::string_view type) {
  return type == types::get || type == types::put || type == types::command;
}

bool is_between_replicas(std::string_view type) {
  return type == types::hello || with_alternative<peer_message>(type, [](const auto&) {});
}

/// Returns an error if the request is too large for the transport, otherwise an empty string. Each argument
/// must fit into both the append_request that replicates it and the reply to a later read.
std::string too_long_to_carry(const client_request& r, std::size_t max_bytes) {
  auto needed = append_overhead_bytes + wire_bytes(r);
  for (std::size_t n = 0; n < r.command.size(); ++n)
    needed = std::max(needed, reply_overhead_bytes + max_request_id_bytes + json_bytes(r.command[n]));
  if (needed <= max_bytes)
    return {};
  return fmt::format("request too large: needs a message of {} bytes, the limit is {}", needed, max_bytes);
}

command read_command(value_reader& reader, const json& root, std::string_view type) {
  if (type == types::command) {
    const json* words = reader.find(root, keys::words);
    if (words && (!words->IsArray() || words->Empty()))
      reader.fail(decode_problem::wrong_type, fmt::format("{} is not a non-empty array", quote(keys::words)));
    return reader.failed() ? command{} : reader.words(*words, 0);
  }
  const auto key = string_field(reader, root, keys::key);
  if (type == types::get)
    return {"GET", key};
  return {"SET", key, string_field(reader, root, keys::value)};
}

decoded read_request(const json& root, const heading& e, const limits& transport) {
  value_reader reader;
  client_request request;
  request.id.mid = string_field(reader, root, keys::mid);
  request.id.client = e.from;
  if (reader.failed()) {
    return in_message(e, reader.problem());
  }
  if (json_bytes(request.id.client) + json_bytes(request.id.mid) > max_request_id_bytes) {
    return in_message(e, {decode_problem::out_of_range,
                          fmt::format("sender and MID are longer than {} bytes", max_request_id_bytes)});
  }
  request.command = read_command(reader, root, e.type);
  if (reader.failed()) {
    return unservable{std::move(request.id), reader.problem().text};
  }
  auto why_not = e.type == types::get ? "" : too_long_to_carry(request, transport.max_datagram_bytes);
  if (!why_not.empty()) {
    return unservable{std::move(request.id), std::move(why_not)};
  }
  return request;
}

decoded read_from_outside(const json& root, const heading& e, const limits& transport) {
  if (e.from.empty() || parse_replica_id(e.from) == nobody) {
    return in_message(e, {decode_problem::foreign_sender, "invalid client id"});
  }
  if (is_request(e.type)) {
    return read_request(root, e, transport);
  }
  if (is_between_replicas(e.type)) {
    return in_message(e, {decode_problem::foreign_sender, "peer message from a client"});
  }
  return in_message(e, {decode_problem::unknown_type, "unknown request type"});
}

decoded read_from_member(const json& root, const heading& e, replica_id from, const directory& replicas) {
  if (from == replicas.self()) {
    return in_message(e, {decode_problem::foreign_sender, "sender is this replica"});
  }
  if (e.type == types::hello) {
    return ignorable{};
  }
  if (is_request(e.type)) {
    return in_message(e, {decode_problem::foreign_sender, "client request from a replica"});
  }
  return read_from_peer(root, e, from, replicas);
}

} // namespace

decoded read_message(const json& root, const directory& replicas, const limits& transport) {
  if (!root.IsObject()) {
    return decode_error{decode_problem::not_an_object, "not a JSON object"};
  }
  value_reader reader;
  const heading e{string_field(reader, root, keys::from), string_field(reader, root, keys::to),
                  string_field(reader, root, keys::type)};
  if (reader.failed()) {
    return reader.problem();
  }
  if (const auto to = parse_replica_id(e.to); to != replicas.self() && to != nobody) {
    return in_message(e, {decode_problem::not_for_us, fmt::format("addressed to {}", quote(e.to))});
  }
  const auto member = replicas.find(e.from);
  return member ? read_from_member(root, e, *member, replicas) : read_from_outside(root, e, transport);
}

} // namespace troupe::wire
