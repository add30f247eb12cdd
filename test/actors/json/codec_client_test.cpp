#include "actors/json/simulator_codec.hpp"
#include "test/actors/json/codec_support.hpp"

using namespace troupe;
using namespace troupe::test;

TEST_SUITE_BEGIN("codec: clients");

TEST_CASE("the simulator's get and put are decoded") {
  CHECK(decode_as<client_request>(R"({"src": "00F1", "dst": "0000", "leader": "FFFF", "type": "get",
                                      "MID": "ABC", "key": "k"})") ==
        client_request{{"00F1", "ABC"}, {"GET", "k"}});
  CHECK(decode_as<client_request>(from_client_json("put", R"("MID":"1","key":"k","value":"v")")) ==
        client_request{{"00F1", "1"}, {"SET", "k", "v"}});
}

TEST_CASE("other commands are decoded from an argument array") {
  CHECK(decode_as<client_request>(from_client_json("command", R"("MID":"1","args":["APPEND","k","v"])")) ==
        client_request{{"00F1", "1"}, {"APPEND", "k", "v"}});
  const auto reason = [](std::string_view fields) {
    return decode_as<invalid_request>(from_client_json("command", fields)).reason;
  };
  CHECK(reason(R"("MID":"1")") == R"("args" is missing)");
  CHECK(reason(R"("MID":"1","args":[])") == R"("args" is not a non-empty array)");
  CHECK(reason(R"("MID":"1","args":["DEL",7])") == R"("command argument" is not a valid string)");
}

TEST_CASE("a request may end with a newline") {
  decode_as<client_request>(from_client_json("get", R"("MID":"1","key":"k")") + "\n");
}

TEST_CASE("unknown fields are ignored and the first duplicate key wins") {
  const auto json = from_client_json("get", R"("MID":"1","extra":[{"a":1.5e3}],"key":"first","key":7)");
  CHECK(decode_as<client_request>(json) == client_request{{"00F1", "1"}, {"GET", "first"}});
}

TEST_CASE("keys and values may hold any character, NUL included") {
  const auto request = decode_as<client_request>(
      from_client_json("put", R"("MID":"1","key":"a\u0000b","value":"\u0001\"\\\n\ud83c\udfad é")"));
  CHECK(request == client_request{{"00F1", "1"}, {"SET", std::string("a\0b", 3), "\x01\"\\\n\U0001F3AD é"}});
}

TEST_CASE("a request with a missing or invalid key or value is rejected with a reason") {
  CHECK(decode_as<invalid_request>(from_client_json("get", R"("MID":"1")")).reason == R"("key" is missing)");
  CHECK(decode_as<invalid_request>(from_client_json("put", R"("MID":"1","key":"k")")).reason ==
        R"("value" is missing)");
  const auto invalid =
      decode_as<invalid_request>(from_client_json("put", R"("MID":"1","key":"k","value":null)"));
  CHECK(invalid.reason == R"("value" is not a string)");
  CHECK(invalid.id == request_id{"00F1", "1"});
}

TEST_CASE("a request without a valid sender and MID is dropped") {
  CHECK(error_kind_of(from_client_json("get", R"("key":"k")")) == decode_error_kind::missing_field);
  CHECK(error_kind_of(from_client_json("get", R"("MID":7,"key":"k")")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(R"({"src":"FFFF","dst":"0000","type":"get","MID":"1","key":"k"})") ==
        decode_error_kind::foreign_sender);
  CHECK(error_kind_of(R"({"src":"","dst":"0000","type":"get","MID":"1","key":"k"})") ==
        decode_error_kind::foreign_sender);
  CHECK(error_kind_of(from_client_json("get", fmt::format(R"("MID":"{:0513}","key":"k")", 1))) ==
        decode_error_kind::out_of_range);
}

TEST_CASE("a value too large to replicate or read back is rejected") {
  codec small = make_codec(2'000);
  const auto put = [&](std::size_t size) {
    return small.decode(
        from_client_json("put", fmt::format(R"("MID":"1","key":"k","value":"{:0{}}")", 0, size)));
  };
  constexpr std::size_t longest = 2'000 - reply_overhead_bytes - max_request_id_bytes - 2; // the quotes
  CHECK(std::holds_alternative<client_request>(put(longest)));
  CHECK(std::holds_alternative<invalid_request>(put(longest + 1)));
}

TEST_CASE("a key too large to replicate is rejected for put but allowed for get") {
  codec small = make_codec(2'000);
  const auto with_long_key = [&](std::string_view type) {
    return small.decode(from_client_json(type, fmt::format(R"("MID":"1","value":"v","key":"{:02000}")", 0)));
  };
  CHECK(std::holds_alternative<invalid_request>(with_long_key("put")));
  CHECK(std::holds_alternative<client_request>(with_long_key("get")));
}

TEST_CASE("the size limit applies to the escaped value") {
  codec small = make_codec(2'000);
  std::string quotes;
  for (int i = 0; i < 800; ++i) {
    quotes += "\\\"";
  }
  const auto json = from_client_json("put", fmt::format(R"("MID":"1","key":"k","value":"{}")", quotes));
  CHECK(std::holds_alternative<invalid_request>(small.decode(json)));
}

TEST_CASE("a reply is the value of an ok message") {
  const auto ok = [](std::string_view extra) {
    return fmt::format(R"({{"src":"0000","dst":"00f1","leader":"0001","type":"ok","MID":"7"{}}})", extra);
  };
  CHECK(encode_reply(client_ok{{"00f1", "7"}, "v"}) == ok(R"(,"value":"v")"));
  CHECK(encode_reply(client_ok{{"00f1", "7"}, ""}) == ok(R"(,"value":"")"));
  CHECK(encode_reply(client_ok{{"00f1", "7"}, std::nullopt}) == ok(R"(,"reply_lost":true)"));
}

TEST_CASE("a reply round-trips through an ok message") {
  const std::optional<std::string> replies[] = {"v", "", "two\nlines", std::nullopt};
  for (const auto& reply : replies) {
    std::string error;
    CHECK(parse_envelope(encode_reply(client_ok{{"00F1", "7"}, reply}), error)->value == reply);
  }
}

TEST_CASE("a redirect overrides the sender's leader hint") {
  CHECK(encode_reply(client_redirect{{"00f1", "7"}, replica_id{0xA2}}) ==
        R"({"src":"0000","dst":"00f1","leader":"00a2","type":"redirect","MID":"7"})");
}

TEST_CASE("a fail message includes the reason") {
  CHECK(encode_reply(client_fail{{"00f1", "7"}, "full"}) ==
        R"({"src":"0000","dst":"00f1","leader":"0001","type":"fail","MID":"7","reason":"full"})");
}

TEST_CASE("an oversized reply is sent without its value or reason") {
  const std::string long_value(5'000, 'v');
  CHECK(encode_reply(client_ok{{"00f1", "7"}, long_value}, 1'000) ==
        R"({"src":"0000","dst":"00f1","leader":"0001","type":"ok","MID":"7","reply_lost":true})");
  CHECK(encode_reply(client_fail{{"00f1", "7"}, long_value}, 1'000) ==
        R"({"src":"0000","dst":"00f1","leader":"0001","type":"fail","MID":"7"})");
}

TEST_SUITE_END();
