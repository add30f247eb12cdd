#include "actors/json/simulator_codec.hpp"

#include <doctest/doctest.h>

namespace troupe::test::simulator_codec_test {

using namespace troupe::json;

static std::string envelope_error(std::string_view datagram) {
  std::string error;
  CHECK_FALSE(parse_envelope(datagram, error));
  return error;
}

TEST_CASE("parse_envelope reads the envelope and skips other fields") {
  std::string error;
  const auto message =
      parse_envelope(R"({"x":{"src":"0009","a":[{"MID":"inner"}]},"src":"0001","dst":"C003","leader":"00A2",
                                    "type":"ok","MID":"m","value":"v\n","more":[1,[2,null]]})",
                     error);
  REQUIRE(message);
  CHECK(message->src == replica_id{1});
  CHECK(message->dst == replica_id{0xC003});
  CHECK(message->leader == replica_id{0xA2});
  CHECK(message->kind == message_kind::ok);
  CHECK(message->type == "ok");
  CHECK(message->mid == "m");
  CHECK(message->value == "v\n");
}

TEST_CASE("parse_envelope distinguishes simulator message types from peer messages") {
  const auto kind = [](const std::string& type) {
    std::string error;
    return parse_envelope(R"({"src":"0001","dst":"FFFF","leader":"FFFF","type":")" + type + "\"}", error)
        ->kind;
  };
  CHECK(kind("hello") == message_kind::hello);
  CHECK(kind("ok") == message_kind::ok);
  CHECK(kind("redirect") == message_kind::redirect);
  CHECK(kind("fail") == message_kind::fail);
  CHECK(kind("append") == message_kind::other);
}

TEST_CASE("a non-string value or MID counts as missing") {
  std::string error;
  const auto message = parse_envelope(
      R"({"src":"0001","dst":"C003","leader":"FFFF","type":"ok","MID":7,"value":null})", error);
  REQUIRE(message);
  CHECK_FALSE(message->mid);
  CHECK_FALSE(message->value);
  const auto twice = parse_envelope(
      R"({"src":"0001","dst":"C003","leader":"FFFF","type":"ok","value":"v","value":["v"]})", error);
  REQUIRE(twice);
  CHECK_FALSE(twice->value);
}

TEST_CASE("parse_envelope rejects invalid input with a reason") {
  CHECK(envelope_error("").find("not JSON") == 0);
  CHECK(envelope_error("{\"src\":").find("not JSON") == 0);
  CHECK(envelope_error("{} {}").find("not JSON") == 0);
  CHECK(envelope_error(std::string(60000, '[')).find("not JSON") == 0);
  CHECK(envelope_error("[]") == "not a JSON object");
  CHECK(envelope_error("{}") == "src is missing");
  CHECK(envelope_error(R"({"src":"1","dst":"FFFF","leader":"FFFF","type":"x"})") ==
        "src is not four hexadecimal digits");
  CHECK(envelope_error(R"({"src":"00g1","dst":"FFFF","leader":"FFFF","type":"x"})") ==
        "src is not four hexadecimal digits");
  CHECK(envelope_error(R"({"src":"0001","leader":"FFFF","type":"x"})") == "dst is missing");
  CHECK(envelope_error(R"({"src":"0001","dst":"FFFF","type":"x"})") == "leader is missing");
  CHECK(envelope_error(R"({"src":"0001","dst":"FFFF","leader":"FFFF"})") == "type is missing");
  const std::string good = R"({"src":"0001","dst":"FFFF","leader":"FFFF","type":"x"})";
  CHECK(envelope_error(good + '\0') == "not JSON: unexpected NUL (at byte 54)");
  CHECK(envelope_error(good.substr(0, 50) + "\xFF\"}") == "not UTF-8");
}

TEST_CASE("parse_envelope is as lenient as the course simulator") {
  std::string error;
  const auto message =
      parse_envelope(R"({"src":"0001","dst":"0002","leader":"00a1","type":3,"x":NaN})", error);
  REQUIRE(message);
  CHECK(message->kind == message_kind::other);
  CHECK(message->type == "(not a string)");
  CHECK(message->leader == unknown_replica);
}

TEST_CASE("write_request encodes get, put and other commands") {
  const request_header header{{0xC001}, {2}, no_replica, "mid"};
  CHECK(write_request(header, {"GET", "k"}) ==
        R"({"src":"C001","dst":"0002","leader":"FFFF","type":"get","MID":"mid","key":"k"})");
  CHECK(write_request(header, {"SET", "k", "\"v\""}) ==
        R"({"src":"C001","dst":"0002","leader":"FFFF","type":"put","MID":"mid","key":"k","value":"\"v\""})");
  CHECK(
      write_request(header, {"APPEND", "k", "b"}) ==
      R"({"src":"C001","dst":"0002","leader":"FFFF","type":"command","MID":"mid","args":["APPEND","k","b"]})");
}

} // namespace troupe::test::simulator_codec_test
