#include "test/actors/json/codec_support.hpp"

using namespace troupe;
using namespace troupe::test;

TEST_SUITE_BEGIN("codec: invalid input");

TEST_CASE("client requests from replicas and peer messages from clients are dropped") {
  CHECK(error_kind_of(from_peer_json("get", R"("MID":"1","key":"k")")) == decode_error_kind::foreign_sender);
  CHECK(error_kind_of(from_client_json("timeout_now", R"("term":9)")) == decode_error_kind::foreign_sender);
  CHECK(error_kind_of(from_client_json("hello", R"("MID":"1")")) == decode_error_kind::foreign_sender);
}

TEST_CASE("a replica drops messages with its own id as the sender") {
  CHECK(error_kind_of(R"({"src":"0000","dst":"FFFF","leader":"0000","type":"timeout_now","term":9})") ==
        decode_error_kind::foreign_sender);
}

TEST_CASE("a message for another replica is dropped") {
  CHECK(error_kind_of(R"({"src":"00F1","dst":"0001","type":"get","MID":"1","key":"k"})") ==
        decode_error_kind::not_for_us);
}

TEST_CASE("message types that replicas do not accept are reported as unknown") {
  CHECK(error_kind_of(from_client_json("ok", R"("MID":"1")")) == decode_error_kind::unknown_type);
  CHECK(error_kind_of(from_client_json("increment", R"("MID":"1")")) == decode_error_kind::unknown_type);
  CHECK(error_kind_of(from_peer_json("ok", R"("MID":"1")")) == decode_error_kind::unknown_type);
  CHECK(error_kind_of(from_peer_json("request_id", R"("client":"1")")) == decode_error_kind::unknown_type);
}

TEST_CASE("input that is not a JSON object is dropped") {
  CHECK(error_kind_of("") == decode_error_kind::malformed);
  CHECK(error_kind_of("{") == decode_error_kind::malformed);
  CHECK(error_kind_of("{}{}") == decode_error_kind::malformed);
  CHECK(error_kind_of("[]") == decode_error_kind::not_an_object);
  CHECK(error_kind_of("7") == decode_error_kind::not_an_object);
  CHECK(error_kind_of("{}") == decode_error_kind::missing_field);
  CHECK(error_kind_of(std::string_view("{}\0{}", 5)) == decode_error_kind::malformed);
}

TEST_CASE("invalid UTF-8 is dropped, whether raw or escaped") {
  CHECK(error_kind_of(from_client_json("get", "\"MID\":\"1\",\"key\":\"\xFF\"")) ==
        decode_error_kind::not_utf8);
  CHECK(error_kind_of(from_client_json("get", "\"MID\":\"1\",\"key\":\"\xC0\xAF\"")) ==
        decode_error_kind::not_utf8);
  CHECK(error_kind_of(from_client_json("get", R"("MID":"1","key":"\ud800")")) == decode_error_kind::not_utf8);
  CHECK(error_kind_of(from_client_json("get", R"("MID":"1","key":"\udc00")")) == decode_error_kind::not_utf8);
  CHECK(error_kind_of(from_client_json("get", R"("MID":"1","key":"k","\udc00":1)")) ==
        decode_error_kind::not_utf8);
}

TEST_CASE("JSON nesting depth is limited") {
  const auto nested = [](std::size_t depth) {
    return from_client_json("get", fmt::format(R"("MID":"1","key":"k","x":{}{})", std::string(depth, '['),
                                               std::string(depth, ']')));
  };
  decode_as<client_request>(nested(max_depth - 1));
  CHECK(error_kind_of(nested(max_depth)) == decode_error_kind::too_deep);
  CHECK(error_kind_of(std::string(65'000, '[')) == decode_error_kind::too_deep);
  std::string objects;
  for (int i = 0; i < 10'000; ++i) {
    objects += R"({"a":)";
  }
  CHECK(error_kind_of(objects) == decode_error_kind::too_deep);
}

TEST_CASE("the codec recovers after malformed input") {
  codec decoder = make_codec();
  CHECK(std::holds_alternative<decode_error>(decoder.decode(R"({"src":[1,{"a":"b)")));
  CHECK(std::holds_alternative<decode_error>(decoder.decode("[[[[[[[[[[[[[[[[[[")));
  CHECK(std::holds_alternative<client_request>(
      decoder.decode(from_client_json("get", R"("MID":"1","key":"k")"))));
}

TEST_CASE("a decode error is always one short printable line") {
  const auto error = decode_as<decode_error>(
      fmt::format(R"({{"src":"\n\u001b[2J{}","dst":"0000","type":"\u0085\n"}})", std::string(9'000, 'x')));
  CHECK(error.text.size() < 300);
  for (const char c : error.text) {
    CHECK((c >= ' ' && c <= '~'));
  }
}

TEST_SUITE_END();
