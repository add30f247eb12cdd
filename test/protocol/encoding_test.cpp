// Pins the binary format, so that existing data stays readable.

#include "protocol/encoding.hpp"

#include "protocol/messages.hpp"
#include "protocol/raft/entry.hpp"
#include "protocol/raft/step.hpp"
#include "protocol/request_entry.hpp"
#include "test/support/generators.hpp"
#include "test/support/property.hpp"
#include "test/support/same_message.hpp"

#include <fmt/format.h>

namespace troupe::test::encoding_test {

namespace {

template <class T>
std::string hex(const T& value) {
  std::string bytes, text;
  encoding::write(bytes, value);
  for (const char ch : bytes)
    text += fmt::format("{:02x}", static_cast<unsigned char>(ch));
  return text;
}

template <class T>
std::optional<T> decode_all(std::string_view bytes) {
  encoding::reader in(bytes);
  T value;
  encoding::serializer<T>::read(in, value);
  return in.is_at_end() ? std::optional(std::move(value)) : std::nullopt;
}

} // namespace

TEST_SUITE_BEGIN("encoding");

TEST_CASE("the encoding of entries is stable") {
  const raft::entry no_op{{2}, {3}, raft::no_op{}, {5}};
  CHECK(hex(no_op) == "0200000000000000"
                      "0300000000000000"
                      "0500000000000000"
                      "01");
  const raft::entry request{{2}, {3}, encode_request({{"C000", "M1"}, {"SET", "k", ""}})};
  CHECK(hex(request) == "0200000000000000"
                        "0300000000000000"
                        "0000000000000000"
                        "02"
                        "22000000"
                        "0400000043303030"
                        "020000004d31"
                        "03000000"
                        "03000000534554"
                        "010000006b"
                        "00000000");
  const raft::entry members{{2}, {3}, raft::configuration{{{1}, {0xA2}}, {}}};
  CHECK(hex(members) == "0200000000000000"
                        "0300000000000000"
                        "0000000000000000"
                        "03"
                        "02000000"
                        "0100a200"
                        "00000000");
}

TEST_CASE("a request is decoded only from exactly its own bytes") {
  const client_request request{{"C000", "M1"}, {"SET", "k", "\xFF"}};
  const std::string bytes(encode_request(request).view());
  CHECK(decode_request(raft::entry_data(bytes)) == request);
  CHECK_FALSE(decode_request(raft::entry_data(bytes + 'x')).has_value());
  for (std::size_t size = 0; size < bytes.size(); ++size)
    CHECK_FALSE(decode_request(raft::entry_data(bytes.substr(0, size))).has_value());
  CHECK_FALSE(decode_request(encode_request({request.id, {}})).has_value());
  CHECK_FALSE(decode_request(raft::entry{{1}, {1}, raft::no_op{}}).has_value());
}

TEST_CASE("the encoding of commands is stable") {
  CHECK(hex(command{"SET", "k", ""}) == "03000000"
                                        "03000000534554"
                                        "010000006b"
                                        "00000000");
}

TEST_CASE("the encoding of the hard state is stable") {
  CHECK(hex(raft::hard_state{{2}, {0xA1}}) == "0200000000000000"
                                              "a100");
}

TEST_CASE("the encoding of every peer message is stable") {
  const raft::entry no_op{{2}, {3}, raft::no_op{}, {5}};
  const std::vector<std::pair<peer_message, std::string>> cases{
      {pre_vote_request{{2}, {3}, {1}}, "01"
                                        "0200000000000000"
                                        "0300000000000000"
                                        "0100000000000000"},
      {pre_vote_reply{{2}, {3}, true, {0xA1}}, "02"
                                               "0200000000000000"
                                               "0300000000000000"
                                               "01"
                                               "a100"},
      {vote_request{{2}, {3}, {1}, true}, "03"
                                          "0200000000000000"
                                          "0300000000000000"
                                          "0100000000000000"
                                          "01"},
      {vote_reply{{2}, true, {3}}, "04"
                                   "0200000000000000"
                                   "01"
                                   "0300000000000000"},
      {append_request{{4}, {5}, {2}, {1}, {6}, {std::make_shared<raft::entry>(no_op)}},
       "05"
       "0400000000000000"
       "0500000000000000"
       "0200000000000000"
       "0100000000000000"
       "0600000000000000"
       "01000000"
       "01"
       "02000000000000000300000000000000050000000000000001"},
      {append_accepted{{4}, {5}, {3}}, "06"
                                       "0400000000000000"
                                       "0500000000000000"
                                       "0300000000000000"},
      {append_rejected{{4}, {5}, {2}, {3}}, "07"
                                            "0400000000000000"
                                            "0500000000000000"
                                            "0200000000000000"
                                            "0300000000000000"},
      {commit_notice{{4}, {3}}, "08"
                                "0400000000000000"
                                "0300000000000000"},
      {timeout_now{{4}}, "09"
                         "0400000000000000"},
      {snapshot_chunk{{4}, {5}, {3}, {2}, {{1}, {0xA2}}, {{7}}, 6, "data", true}, "0a"
                                                                                  "0400000000000000"
                                                                                  "0500000000000000"
                                                                                  "0300000000000000"
                                                                                  "0200000000000000"
                                                                                  "020000000100a200"
                                                                                  "010000000700"
                                                                                  "0600000000000000"
                                                                                  "0400000064617461"
                                                                                  "01"},
      {snapshot_reply{{4}, {5}, 6, {3}}, "0b"
                                         "0400000000000000"
                                         "0500000000000000"
                                         "0600000000000000"
                                         "0300000000000000"},
      {lease_request{{4}, {3}}, "0c"
                                "0400000000000000"
                                "0300000000000000"},
      {lease_promise{{4}, {3}}, "0d"
                                "0400000000000000"
                                "0300000000000000"},
      {confirm_request{{4}, {3}}, "0e"
                                  "0400000000000000"
                                  "0300000000000000"},
      {confirm_reply{{4}, {3}}, "0f"
                                "0400000000000000"
                                "0300000000000000"}};
  REQUIRE(cases.size() == std::variant_size_v<peer_message>);
  for (std::size_t n = 0; n < cases.size(); ++n) {
    CHECK(cases[n].first.index() == n);
    CHECK(hex(cases[n].first) == cases[n].second);
  }
}

TEST_CASE("every message round-trips, and truncated messages are rejected") {
  check_property("round trip", [] {
    const auto message = *generators::any_peer_message();
    std::string bytes;
    encoding::write(bytes, message);
    const auto decoded = decode_all<peer_message>(bytes);
    RC_ASSERT(decoded.has_value());
    RC_ASSERT(same_message(*decoded, message));
    const auto length = *rc::gen::inRange<std::size_t>(0, bytes.size());
    RC_ASSERT(!decode_all<peer_message>(std::string_view(bytes).substr(0, length)).has_value());
  });
}

TEST_CASE("arbitrary input causes no crash or oversized allocation") {
  check_property("bytes", [] {
    auto input = *generators::bytes();
    (void)decode_all<peer_message>(input);
    input.insert(0, "\x05");
    (void)decode_all<peer_message>(input);
  });
  CHECK_FALSE(decode_all<command>("\xFF\xFF\xFF\xFF").has_value());
}

TEST_SUITE_END();

} // namespace troupe::test::encoding_test
