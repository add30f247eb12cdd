// Feeds arbitrary bytes to the JSON codec of one of five replicas, with both transport size limits. Every
// message that decodes must survive an encode/decode round trip.

#include "actors/json/codec.hpp"
#include "protocol/request_entry.hpp"
#include "test/fuzz/fuzz.hpp"
#include "test/support/same_message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace troupe::test::codec_fuzz {

using namespace troupe::json;

namespace {

/// One codec per replica, all with the same size limit.
class codec_harness {
 public:
  explicit codec_harness(std::size_t max_bytes) : max_bytes_(max_bytes) {
    const std::vector<std::string> ids{"0000", "0001", "00a2", "0003", "FFFE"};
    for (const auto& self : ids) {
      std::vector<std::string> peers;
      std::copy_if(ids.begin(), ids.end(), std::back_inserter(peers),
                   [&](const auto& id) { return id != self; });
      directory replicas(self, peers);
      const auto id = replicas.self();
      codecs_.emplace(id, codec{std::move(replicas), {max_bytes}});
    }
  }

  void receive(std::string_view bytes) {
    const auto result = codecs_.at(receiver).decode(bytes);
    std::visit([this](const auto& decoded) { check(decoded); }, result);
  }

 private:
  static constexpr replica_id receiver{0};
  static constexpr replica_id other{1};

  void check(const from_peer& message) {
    const auto decoded = round_trip(message.from, message.message, message.leader);
    require(decoded.from == message.from, "a round trip preserves the sender");
    require(decoded.leader == message.leader, "a round trip preserves the leader");
    require(test::same_message(decoded.message, message.message), "a round trip preserves the message");
  }

  /// An accepted request must fit in a peer message, and each of its args in a reply.
  void check(const client_request& request) {
    check_reply(client_redirect{request.id, other});
    check_reply(client_ok{request.id, ""});
    if (request.command[0] == "GET")
      return;
    constexpr std::uint64_t max_term =
        (std::uint64_t{1} << 62) - 1; // the largest term that the codec accepts
    append_request message{{max_term}, {~std::uint64_t{0}}, {max_term - 1},
                           {max_term}, {~std::uint64_t{0}}, {}};
    const raft::entry entry{{max_term}, {max_term}, encode_request(request)};
    message.entries.push_back(std::make_shared<raft::entry>(entry));
    const auto decoded = round_trip(other, message, other);
    require(out_.size() <= max_bytes_, "an accepted write can be sent to the other replicas");
    require(out_.size() <= append_overhead_bytes + wire_bytes(entry.payload),
            "the encoded size is within its estimate");
    require(*std::get<append_request>(decoded.message).entries.front() == entry,
            "a round trip preserves the entry");
    for (const auto arg : request.command.args()) {
      check_reply(client_ok{request.id, std::string(arg)});
      require(out_.find(R"("reply_lost")") == std::string::npos, "an accepted value can be read again");
    }
  }

  void check(const invalid_request& rejected) { check_reply(client_fail{rejected.id, rejected.reason}); }

  void check(const ignored_message&) {}

  void check(const decode_error& error) {
    require(!error.text.empty() && error.text.size() < 300, "an error message has a reasonable length");
    require(std::all_of(error.text.begin(), error.text.end(), [](char c) { return c >= ' ' && c <= '~'; }),
            "an error is printable");
  }

  void check_reply(const client_reply& reply) {
    codecs_.at(receiver).encode(reply, no_replica, out_);
    require(out_.size() <= max_bytes_, "a reply fits the transport");
  }

  from_peer round_trip(replica_id from, const peer_message& message, replica_id leader) {
    codecs_.at(from).encode(message, receiver, leader, out_);
    const auto result = codecs_.at(receiver).decode(out_);
    const auto* decoded = std::get_if<from_peer>(&result);
    require(decoded != nullptr, "a re-encoded message decodes");
    return *decoded;
  }

  std::size_t max_bytes_;
  std::map<replica_id, codec> codecs_;
  std::string out_;
};

void fuzz(const std::uint8_t* data, std::size_t size) {
  static codec_harness datagrams(65'507);
  static codec_harness packets(16'384);
  datagrams.receive(test::as_text(data, size));
  packets.receive(test::as_text(data, size));
}

} // namespace

TROUPE_FUZZ_TARGET("codec", fuzz)

} // namespace troupe::test::codec_fuzz
