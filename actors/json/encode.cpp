// Encodes messages as JSON.

#include "actors/json/codec.hpp"
#include "actors/json/keys.hpp"
#include "actors/json/text_request.hpp"
#include "actors/json/writer.hpp"
#include "protocol/base64.hpp"
#include "protocol/utf8.hpp"

namespace troupe::json {
namespace {

/// One overload per field type.
struct value_writer {
  json_writer& json;

  template <class Meaning>
  void operator()(strong_uint<Meaning> value) {
    json.number(value.value);
  }
  void operator()(std::uint64_t value) { json.number(value); }
  void operator()(bool value) { json.boolean(value); }
  // The only string in a peer message is the data of a snapshot chunk.
  void operator()(const std::string& bytes) { json.string(to_base64(bytes)); }
  // Bypasses the directory, because a configuration may contain replicas that are not in it.
  void operator()(replica_id id) { json.string(to_string(id)); }

  template <class T>
  void operator()(const std::vector<T>& list) {
    json.start_array();
    for (const auto& item : list) {
      (*this)(item);
    }
    json.end_array();
  }

  void operator()(const raft::entry_ptr& entry) {
    json.start_array();
    (*this)(entry->term);
    std::visit(*this, entry->payload);
    json.end_array();
  }

  void operator()(const raft::no_op&) { json.string(entry_names::no_op); }

  void operator()(const raft::configuration& config) {
    json.string(entry_names::configuration);
    (*this)(config.voters);
    (*this)(config.learners);
  }

  void operator()(const raft::entry_data& data) {
    if (const auto request = as_text_request(data))
      return (*this)(*request);
    json.string(entry_names::data);
    json.string(to_base64(data.view()));
  }

  void operator()(const client_request& request) {
    json.start_array();
    json.string(request.id.client);
    json.string(request.id.mid);
    json.end_array();
    for (std::size_t n = 0; n < request.command.size(); ++n)
      json.string(request.command[n]);
  }
};

struct outbound_header {
  std::string_view from, to, leader, type;
};

void write_header(json_writer& writer, const outbound_header& header) {
  writer.start_object();
  writer.member(keys::from, header.from);
  writer.member(keys::to, header.to);
  writer.member(keys::leader, header.leader);
  writer.member(keys::type, header.type);
}

/// Encodes client replies without checking their size.
struct reply_writer {
  const directory& replicas;
  replica_id leader;
  std::string& out;

  template <class WriteBody>
  void write(const request_id& id, std::string_view type, replica_id leader_hint, WriteBody&& write_body) {
    out.clear();
    json_writer writer(out);
    write_header(writer, {replicas.wire_id(replicas.self()), id.client, replicas.wire_id(leader_hint), type});
    writer.member(keys::mid, id.mid);
    write_body(writer);
    writer.end_object();
  }

  void operator()(const client_ok& ok) {
    write(ok.id, types::ok, leader, [&](json_writer& writer) {
      // The id comes from the log too, which may hold any bytes.
      if (ok.result && is_utf8(*ok.result) && is_utf8(ok.id.client) && is_utf8(ok.id.mid))
        writer.member(keys::value, *ok.result);
      else
        writer.member(keys::reply_lost, true);
    });
  }

  void operator()(const client_redirect& redirect) {
    write(redirect.id, types::redirect, redirect.leader, [](json_writer&) {});
  }

  void operator()(const client_fail& fail) {
    write(fail.id, types::fail, leader, [&](json_writer& writer) {
      if (!fail.reason.empty()) {
        writer.member(keys::reason, fail.reason);
      }
    });
  }
};

/// Replaces a reply that cannot be sent with one that has no value or reason.
struct strip_payload {
  client_reply operator()(const client_ok& ok) const { return client_ok{ok.id, std::nullopt}; }
  client_reply operator()(const client_redirect& redirect) const { return redirect; }
  client_reply operator()(const client_fail& fail) const { return client_fail{fail.id, ""}; }
};

} // namespace

void codec::encode(const peer_message& message, replica_id to, replica_id leader, std::string& out) const {
  out.clear();
  json_writer writer(out);
  std::visit(
      [&](const auto& body) {
        write_header(writer, {replicas_.wire_id(replicas_.self()), replicas_.wire_id(to),
                              replicas_.wire_id(leader), body.type_name});
        value_writer write{writer};
        for_each_field(body, [&](std::string_view name, const auto& value) {
          writer.key(name);
          write(value);
        });
      },
      message);
  writer.end_object();
}

void codec::encode(const client_reply& reply, replica_id leader, std::string& out) const {
  reply_writer write{replicas_, leader, out};
  std::visit(write, reply);
  if (out.size() > limits_.max_datagram_bytes) {
    std::visit(write, std::visit(strip_payload{}, reply));
  }
}

void codec::encode_hello(replica_id leader, std::string& out) const {
  out.clear();
  json_writer writer(out);
  write_header(writer, {replicas_.wire_id(replicas_.self()), replicas_.wire_id(no_replica),
                        replicas_.wire_id(leader), types::hello});
  writer.end_object();
}

} // namespace troupe::json
