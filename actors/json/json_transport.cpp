#include "actors/json/json_transport.hpp"

#include <fmt/format.h>

namespace troupe::json {

json_transport::json_transport(codec message_codec, transport& out,
                               std::function<void(const std::string&)> warn)
    : codec_(std::move(message_codec)), out_(out), warn_(std::move(warn)) {}

void json_transport::send_hello() {
  if (!out_.needs_hello())
    return;
  codec_.encode_hello(leader_, buffer_);
  send_buffer();
}

inbound_message json_transport::decode(std::string_view bytes) {
  ++counters_.received;
  auto message = codec_.decode(bytes);
  if (auto* peer = std::get_if<from_peer>(&message))
    return peer_envelope{peer->from, std::move(peer->message)};
  if (auto* request = std::get_if<client_request>(&message))
    return std::move(*request);
  if (auto* invalid = std::get_if<invalid_request>(&message))
    return client_fail{std::move(invalid->id), std::move(invalid->reason)};
  if (const auto* error = std::get_if<decode_error>(&message))
    drop(*error);
  return {};
}

void json_transport::drop(const decode_error& error) {
  if (++counters_.dropped[static_cast<std::size_t>(error.kind)] == 1)
    warn_(fmt::format("dropped a message ({}): {} (further messages suppressed)", to_string(error.kind),
                      error.text));
}

void json_transport::send(replica_id to, peer_message message) {
  if (!has_address(to))
    return;
  codec_.encode(message, to, leader_, buffer_);
  send_buffer();
}

bool json_transport::has_address(replica_id to) {
  if (to == no_replica || codec_.replicas().is_member(to))
    return true;
  if (++counters_.unroutable == 1)
    warn_(fmt::format("no address for replica {} (further messages suppressed)", to_string(to)));
  return false;
}

void json_transport::send_reply(client_reply reply) {
  codec_.encode(reply, leader_, buffer_);
  send_buffer();
}

void json_transport::send_buffer() {
  ++counters_.sent;
  out_.send(buffer_);
}

} // namespace troupe::json
