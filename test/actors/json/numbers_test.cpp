// Numbers at and beyond the limits of their types, in messages and in what Troupe writes.

#include "actors/json/simulator_codec.hpp"
#include "actors/json/writer.hpp"
#include "test/actors/json/codec_support.hpp"

#include <limits>

namespace troupe::test::json_numbers_test {

namespace {

std::string get_with(std::string_view number) {
  return from_client_json("get", fmt::format(R"("MID":"M","key":"k","extra":{})", number));
}

} // namespace

TEST_CASE("json: the writer turns a number that JSON lacks into null") {
  using limits = std::numeric_limits<double>;
  std::string text;
  json_writer(text).value(std::vector{limits::infinity(), limits::quiet_NaN(), 0.5});
  CHECK(text == "[null,null,0.5]");
}

TEST_CASE("json: a number beyond the range of a double is refused, unless Infinity is allowed") {
  std::string error;
  for (const auto* number : {"9e308", "-9e308", "1.8e308"}) {
    CHECK(error_kind_of(get_with(number)) == decode_error_kind::malformed);
    CHECK(parse_envelope(get_with(number), error).has_value());
  }
}

TEST_CASE("json: a message may have a number with any negative exponent") {
  std::string error;
  for (const auto* number : {"0.0000000000000001e-2147483639", "-1.00000000001E-2147483639",
                             "1e-99999999999999999999", "1.7e308", "18446744073709551616", "-0"}) {
    CAPTURE(number);
    CHECK_FALSE(std::holds_alternative<decode_error>(make_codec().decode(get_with(number))));
    CHECK(parse_envelope(get_with(number), error).has_value());
  }
}

} // namespace troupe::test::json_numbers_test
