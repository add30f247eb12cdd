#include "protocol/base64.hpp"
#include "protocol/utf8.hpp"
#include "test/actors/json/codec_support.hpp"
#include "test/support/generators.hpp"
#include "test/support/property.hpp"
#include "test/support/same_message.hpp"

namespace troupe::test::codec_property_test {

namespace {

/// The codec of the peer that sends to `make_codec()`.
codec sender() { return {directory("0001", {"0000", "00a2", "0003", "0004"}), {65'507}}; }

std::string encode_from_peer(const peer_message& message, replica_id to, replica_id leader) {
  std::string out;
  sender().encode(message, to, leader, out);
  return out;
}

std::string quoted_json(const std::string& text) {
  // Reuse the codec's escaping: encode the text as a fail reason and strip the envelope.
  std::string out;
  sender().encode(client_reply{client_fail{{"00F1", "1"}, fmt::format("x{}", text)}}, no_replica, out);
  constexpr std::string_view before = R"("reason":"x)";
  const auto from = out.find(before) + before.size();
  return fmt::format("\"{}", out.substr(from, out.size() - from - 1));
}

std::string as_json(const client_request& original) {
  std::string json = fmt::format(R"({{"src":{},"dst":"0000","leader":"FFFF","MID":{},)",
                                 quoted_json(original.id.client), quoted_json(original.id.mid));
  json += R"("type":"command","args":[)";
  for (std::size_t n = 0; n < original.command.size(); ++n)
    json += (n == 0 ? "" : ",") + quoted_json(std::string(original.command[n]));
  return json + "]}";
}

std::string_view name_of(const peer_message& msg) {
  return std::visit([](const auto& alternative) { return alternative.type_name; }, msg);
}

void check_round_trip(std::size_t kind) {
  check_property(fmt::format("message type {} round-trips", kind), [kind] {
    const auto msg = *generators::message(kind);
    RC_ASSERT(msg.index() == kind);
    const auto leader = *rc::gen::element(no_replica, replica_id{0}, peer_id, replica_id{0xA2});
    const auto to = *rc::gen::element(no_replica, replica_id{0});
    const auto json = encode_from_peer(msg, to, leader);
    RC_LOG() << name_of(msg) << ": " << json << '\n';
    const auto received = make_codec().decode(json);
    if (const auto* error = std::get_if<decode_error>(&received)) {
      RC_FAIL(error->text);
    }
    const auto& peer = std::get<from_peer>(received);
    RC_ASSERT(peer.from == peer_id);
    RC_ASSERT(peer.leader == leader);
    RC_ASSERT(same_message(peer.message, msg));
  });
}

/// Randomly replaces, deletes or duplicates a few bytes.
std::string mutated(std::string json) {
  const int changes = *rc::gen::inRange(1, 5);
  for (int i = 0; i < changes && !json.empty(); ++i) {
    const auto at = *rc::gen::inRange<std::size_t>(0, json.size());
    switch (*rc::gen::inRange(0, 4)) {
    case 0:
      json[at] = *rc::gen::arbitrary<char>();
      break;
    case 1:
      json[at] = *rc::gen::element('"', '\\', '{', '}', '[', ']', ',', ':', '0', '-', '\0');
      break;
    case 2:
      json.erase(at, *rc::gen::inRange<std::size_t>(1, 9));
      break;
    default:
      json.insert(at, json.substr(*rc::gen::inRange<std::size_t>(0, json.size()),
                                  *rc::gen::inRange<std::size_t>(1, 40)));
    }
  }
  return json;
}

/// A decoded peer message must round-trip, and an error must be one short line.
void check_decode_result(const decode_result& result) {
  if (const auto* error = std::get_if<decode_error>(&result)) {
    RC_ASSERT(!error->text.empty());
    RC_ASSERT(error->text.size() < 300);
    RC_ASSERT(error->text.find('\n') == std::string::npos);
  }
  if (const auto* peer = std::get_if<from_peer>(&result)) {
    const auto round_tripped =
        make_codec().decode(encode_from_peer(peer->message, replica_id{0}, peer->leader));
    RC_ASSERT(std::holds_alternative<from_peer>(round_tripped));
    RC_ASSERT(same_message(std::get<from_peer>(round_tripped).message, peer->message));
  }
}

} // namespace

TEST_SUITE_BEGIN("codec: properties");

TEST_CASE("every peer message type round-trips through JSON") {
  for (std::size_t kind = 0; kind < std::variant_size_v<peer_message>; ++kind)
    check_round_trip(kind);
}

TEST_CASE("every client request round-trips through JSON") {
  check_property("a client request round-trips", [] {
    const auto original = *generators::request();
    const auto json = as_json(original);
    RC_LOG() << json << '\n';
    const auto received = make_codec().decode(json);
    RC_ASSERT(std::holds_alternative<client_request>(received));
    RC_ASSERT(std::get<client_request>(received) == original);
  });
}

TEST_CASE("an encoded message is a single line of UTF-8") {
  check_property("valid UTF-8 without newline or NUL", [] {
    const auto json = encode_from_peer(*generators::any_peer_message(), replica_id{0}, no_replica);
    RC_ASSERT(json.find('\n') == std::string::npos);
    RC_ASSERT(json.find('\0') == std::string::npos);
    RC_ASSERT(is_utf8(json));
  });
}

TEST_CASE("decoding arbitrary bytes does not crash") {
  check_property("bytes", [] { check_decode_result(make_codec().decode(*generators::bytes())); });
}

TEST_CASE("a corrupted message decodes to an error or a valid message") {
  check_property("corrupted peer messages", [] {
    check_decode_result(make_codec().decode(
        mutated(encode_from_peer(*generators::any_peer_message(), replica_id{0}, peer_id))));
  });
  check_property("corrupted requests",
                 [] { check_decode_result(make_codec().decode(mutated(as_json(*generators::request())))); });
}

TEST_CASE("an append_request never exceeds its overhead plus wire_bytes of its entries") {
  check_property("the bound holds", [] {
    const auto msg = std::get<append_request>(*generators::message(peer_message(append_request{}).index()));
    std::size_t bound = append_overhead_bytes;
    for (const auto& entry : msg.entries) {
      bound += wire_bytes(entry->payload);
    }
    RC_ASSERT(encode_from_peer(msg, replica_id{0}, peer_id).size() <= bound);
  });
}

TEST_CASE("wire_bytes is exact for a 20-digit term") {
  check_property("an extra entry adds wire_bytes to the message", [] {
    append_request msg{{~0ULL}, {1}, {0}, {0}, {0}, {}};
    const raft::entry entry{{~0ULL}, {1}, *generators::payload()};
    msg.entries.push_back(std::make_shared<raft::entry>(entry));
    const auto size_before = encode_from_peer(msg, replica_id{0}, peer_id).size();
    msg.entries.push_back(std::make_shared<raft::entry>(entry));
    RC_ASSERT(encode_from_peer(msg, replica_id{0}, peer_id).size() - size_before ==
              wire_bytes(entry.payload));
  });
}

TEST_CASE("a snapshot chunk never exceeds its documented size bound") {
  check_property("the bound holds", [] {
    const auto msg = std::get<snapshot_chunk>(*generators::message(peer_message(snapshot_chunk{}).index()));
    RC_ASSERT(encode_from_peer(msg, replica_id{0}, peer_id).size() <=
              snapshot_overhead_bytes + base64_size(msg.data.size()) +
                  voter_bytes * (msg.voters.size() + msg.learners.size()));
  });
}

TEST_CASE("a reply never exceeds the transport limit") {
  check_property("replies fit", [] {
    const std::size_t max_bytes = reply_overhead_bytes + max_request_id_bytes;
    const auto value_size = *rc::gen::element<std::size_t>(0, 10, 600, 5'000);
    const std::string value(value_size, '\x01');
    const auto id = *generators::request_id();
    const auto reply = *rc::gen::element<client_reply>(client_ok{id, value}, client_fail{id, value});
    std::string out;
    codec{test_directory, {max_bytes}}.encode(reply, no_replica, out);
    RC_ASSERT(out.size() <= max_bytes);
  });
}

TEST_SUITE_END();

} // namespace troupe::test::codec_property_test
