#include "actors/network/json/json_edge.hpp"

#include <fmt/format.h>

namespace troupe::wire {

json_edge::json_edge(codec c, transport& out, std::function<void(const std::string&)> warn)
    : codec_(std::move(c)), out_(out), warn_(std::move(warn)) {}

void json_edge::greet() {
  if (!out_.needs_greeting())
    return;
  codec_.encode_hello(leader_, buffer_);
  put_on_the_wire();
}

heard json_edge::understand(std::string_view bytes) {
  ++counters_.received;
  auto message = codec_.decode(bytes);
  if (auto* m = std::get_if<from_peer>(&message))
    return peer_said{m->from, std::move(m->message)};
  if (auto* request = std::get_if<client_request>(&message))
    return std::move(*request);
  if (auto* refused = std::get_if<unservable>(&message))
    return client_fail{std::move(refused->id), std::move(refused->reason)};
  if (const auto* problem = std::get_if<decode_error>(&message))
    drop(*problem);
  return {};
}

void json_edge::drop(const decode_error& e) {
  if (++counters_.dropped[static_cast<std::size_t>(e.kind)] == 1)
    warn_(fmt::format("dropped a message ({}): {} (further messages suppressed)", to_string(e.kind), e.text));
}

void json_edge::send(replica_id to, peer_message m) {
  if (!has_address(to))
    return;
  codec_.encode(m, to, leader_, buffer_);
  put_on_the_wire();
}

bool json_edge::has_address(replica_id to) {
  if (to == nobody || codec_.replicas().is_member(to))
    return true;
  if (++counters_.without_address == 1)
    warn_(fmt::format("no address for replica {} (further messages suppressed)", to_string(to)));
  return false;
}

void json_edge::answer(client_reply r) {
  codec_.encode(r, leader_, buffer_);
  put_on_the_wire();
}

void json_edge::put_on_the_wire() {
  ++counters_.sent;
  out_.send(buffer_);
}

} // namespace troupe::wire
