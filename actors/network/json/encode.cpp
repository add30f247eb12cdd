// Encodes messages as JSON.

#include "actors/network/json/answer.hpp"
#include "actors/network/json/codec.hpp"
#include "actors/network/json/keys.hpp"
#include "actors/trace/json_writer.hpp"

namespace troupe::wire {
namespace {

/// One overload per field type.
struct value_writer {
  json_writer& json;

  template <class Meaning>
  void operator()(number<Meaning> n) {
    json.number(n.value);
  }
  void operator()(std::uint64_t n) { json.number(n); }
  void operator()(bool b) { json.boolean(b); }
  void operator()(const std::string& text) { json.string(text); }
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

  void operator()(const raft::entry_ptr& e) {
    json.start_array();
    (*this)(e->term);
    std::visit(*this, e->payload);
    json.end_array();
  }

  void operator()(const raft::no_op&) { json.string(entry_names::no_op); }

  void operator()(const raft::configuration& c) {
    json.string(entry_names::configuration);
    (*this)(c.voters);
    (*this)(c.learners);
  }

  void operator()(const client_request& r) {
    json.start_array();
    json.string(r.id.client);
    json.string(r.id.mid);
    json.end_array();
    for (std::size_t n = 0; n < r.command.size(); ++n)
      json.string(r.command[n]);
  }
};

struct framing {
  std::string_view from, to, leader, type;
};

void write_framing(json_writer& json, const framing& e) {
  json.start_object();
  json.member(keys::from, e.from);
  json.member(keys::to, e.to);
  json.member(keys::leader, e.leader);
  json.member(keys::type, e.type);
}

/// Encodes client replies without checking their size.
struct reply_writer {
  const directory& replicas;
  replica_id leader;
  std::string& out;

  template <class More>
  void write(const request_id& id, std::string_view type, replica_id named_leader, More&& more) {
    out.clear();
    json_writer json(out);
    write_framing(json,
                  {replicas.spelling(replicas.self()), id.client, replicas.spelling(named_leader), type});
    json.member(keys::mid, id.mid);
    more(json);
    json.end_object();
  }

  void operator()(const client_ok& ok) {
    write(ok.id, types::ok, leader, [&](json_writer& json) { write_answer(json, ok.answer); });
  }

  void operator()(const client_redirect& redirect) {
    write(redirect.id, types::redirect, redirect.leader, [](json_writer&) {});
  }

  void operator()(const client_fail& fail) {
    write(fail.id, types::fail, leader, [&](json_writer& json) {
      if (!fail.reason.empty()) {
        json.member(keys::reason, fail.reason);
      }
    });
  }
};

/// Replaces an oversized reply with one that has no value or reason.
struct shorten {
  client_reply operator()(const client_ok& ok) const { return client_ok{ok.id, ""}; }
  client_reply operator()(const client_redirect& redirect) const { return redirect; }
  client_reply operator()(const client_fail& fail) const { return client_fail{fail.id, ""}; }
};

} // namespace

void codec::encode(const peer_message& message, replica_id to, replica_id leader, std::string& out) const {
  out.clear();
  json_writer json(out);
  std::visit(
      [&](const auto& m) {
        write_framing(json, {replicas_.spelling(replicas_.self()), replicas_.spelling(to),
                             replicas_.spelling(leader), m.type_name});
        value_writer write{json};
        for_each_field(m, [&](std::string_view name, const auto& value) {
          json.key(name);
          write(value);
        });
      },
      message);
  json.end_object();
}

void codec::encode(const client_reply& reply, replica_id leader, std::string& out) const {
  reply_writer write{replicas_, leader, out};
  std::visit(write, reply);
  if (out.size() > limits_.max_datagram_bytes) {
    std::visit(write, std::visit(shorten{}, reply));
  }
}

void codec::encode_hello(replica_id leader, std::string& out) const {
  out.clear();
  json_writer json(out);
  write_framing(json, {replicas_.spelling(replicas_.self()), replicas_.spelling(nobody),
                       replicas_.spelling(leader), types::hello});
  json.end_object();
}

} // namespace troupe::wire
