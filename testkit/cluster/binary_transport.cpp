// A message is a header, followed by a peer message or a command. A reply is only a header.

#include "testkit/cluster/binary_transport.hpp"

#include "protocol/encoding.hpp"
#include "protocol/overloaded.hpp"
#include "protocol/validation.hpp"
#include "testkit/cluster/virtual_network.hpp"

#include <algorithm>
#include <utility>
#include <variant>

namespace troupe::testkit::binary {

namespace {

struct message_header {
  replica_id from;
  replica_id to;
  replica_id leader;
  json::message_kind kind = json::message_kind::other;
  std::string type{};
  std::optional<std::string> mid{};
  std::optional<std::string> value{};
  TROUPE_FIELDS("message_header", from, to, leader, kind, type, mid, value);
};

template <class... Parts>
std::string encode_parts(const Parts&... parts) {
  std::string bytes;
  (encoding::write(bytes, parts), ...);
  return bytes;
}

template <class Part>
Part read_part(encoding::reader& in) {
  Part part;
  encoding::serializer<Part>::read(in, part);
  return part;
}

class binary_transport final : public datagram_transport {
 public:
  binary_transport(replica_id self, std::vector<replica_id> replicas, json::transport& out,
                   std::function<void(const std::string&)> warn)
      : self_(self), replicas_(std::move(replicas)), out_(out), warn_(std::move(warn)) {}

  void send(replica_id to, peer_message message) override {
    if (to != no_replica && std::ranges::find(replicas_, to) == replicas_.end())
      return; // a configuration may name replicas that do not exist
    const std::string type(std::visit([](const auto& body) { return body.type_name; }, message));
    out_.send(encode_parts(message_header{self_, to, leader_, json::message_kind::other, type}, message));
  }

  void send_reply(client_reply reply) override {
    using enum json::message_kind;
    const auto send_header = [this](const request_id& id, replica_id leader, json::message_kind kind,
                                    const char* type, std::optional<std::string> value) {
      const auto client = parse_replica_id(id.client).value_or(json::unknown_replica);
      out_.send(encode_parts(message_header{self_, client, leader, kind, type, id.mid, std::move(value)}));
    };
    std::visit(
        overloaded{
            [&](client_ok& body) { send_header(body.id, leader_, ok, "ok", std::move(body.result)); },
            [&](client_redirect& body) { send_header(body.id, body.leader, redirect, "redirect", {}); },
            [&](client_fail& body) { send_header(body.id, leader_, fail, "fail", {}); }},
        reply);
  }

  inbound_message decode(std::string_view bytes) override {
    encoding::reader in(bytes);
    const auto header = read_part<message_header>(in);
    if (header.mid) {
      auto cmd = read_part<command>(in);
      if (in.is_at_end() && !cmd.empty())
        return client_request{{to_string(header.from), *header.mid}, std::move(cmd)};
    } else {
      auto message = read_part<peer_message>(in);
      if (in.is_at_end() && validate_message(message).empty())
        return peer_envelope{header.from, std::move(message)};
    }
    warn_("dropped a malformed message");
    return {};
  }

  void set_leader(replica_id leader) override { leader_ = leader; }

 private:
  replica_id self_;
  std::vector<replica_id> replicas_;
  json::transport& out_;
  std::function<void(const std::string&)> warn_;
  replica_id leader_ = no_replica;
};

} // namespace

std::unique_ptr<datagram_transport> make_transport(replica_id self, std::vector<replica_id> replicas,
                                                   json::transport& out,
                                                   std::function<void(const std::string&)> warn) {
  return std::make_unique<binary_transport>(self, std::move(replicas), out, std::move(warn));
}

std::string write_request(const json::request_header& header, const command& cmd) {
  return encode_parts(message_header{header.client, header.replica, header.leader, json::message_kind::other,
                                     "command", header.mid},
                      cmd);
}

std::optional<json::envelope> parse_envelope(std::string_view bytes, std::string& error) {
  encoding::reader in(bytes);
  auto header = read_part<message_header>(in);
  if (in.failed()) {
    error = "malformed header";
    return std::nullopt;
  }
  return json::envelope{header.from,
                        header.to,
                        header.leader,
                        header.kind,
                        std::move(header.type),
                        std::move(header.mid),
                        std::move(header.value)};
}

message_labels labels_of(std::string_view bytes) {
  encoding::reader in(bytes);
  const auto header = read_part<message_header>(in);
  const auto cmd = is_client(header.from) ? read_part<command>(in) : command();
  return {to_string(header.from), header.type, header.mid.value_or(""),
          cmd.size() > 1 ? std::string(cmd[1]) : ""};
}

} // namespace troupe::testkit::binary
