#include "server/resp/limits.hpp"
#include "server/resp/wire/reply_encoder.hpp"
#include "server/store/reply.hpp"

#include <doctest/doctest.h>

namespace troupe::test::reply_encoder_test {

using namespace troupe::resp;

namespace {

std::string to_resp2(std::string reply) {
  std::string out;
  encode_reply(std::move(reply), protocol::resp2, out);
  return out;
}

std::string to_resp3(std::string reply) {
  std::string out;
  encode_reply(std::move(reply), protocol::resp3, out);
  return out;
}

} // namespace

TEST_SUITE_BEGIN("redis: reply encoder");

TEST_CASE("types common to RESP2 and RESP3 are unchanged") {
  for (const auto* reply :
       {"+OK\r\n", "-ERR no\r\n", ":-1\r\n", "$3\r\na\r\n\r\n", "*2\r\n$1\r\na\r\n*0\r\n"}) {
    CHECK(to_resp2(reply) == reply);
    CHECK(to_resp3(reply) == reply);
  }
}

TEST_CASE("maps, sets, doubles, booleans and verbatim strings are converted for RESP2") {
  const auto* reply = "%1\r\n+a\r\n~2\r\n,1.5\r\n#t\r\n";
  CHECK(to_resp2(reply) == "*2\r\n+a\r\n*2\r\n$3\r\n1.5\r\n:1\r\n");
  CHECK(to_resp3(reply) == reply);
  CHECK(to_resp2("#f\r\n") == ":0\r\n");
  CHECK(to_resp2("=7\r\ntxt:a\r\n\r\n") == "$3\r\na\r\n\r\n");
  CHECK(to_resp2("(12345678901234567890\r\n") == "$20\r\n12345678901234567890\r\n");
}

TEST_CASE("there are two nulls in RESP2, and one in RESP3") {
  CHECK(to_resp2("_\r\n") == "$-1\r\n");
  CHECK(to_resp3("_\r\n") == "_\r\n");
  CHECK(to_resp2("*-1\r\n") == "*-1\r\n");
  CHECK(to_resp3("*-1\r\n") == "_\r\n");
}

TEST_CASE("& pair lists are nested arrays in RESP3, and flat in RESP2") {
  const auto* reply = "*2\r\n&2\r\n+a\r\n,1\r\n+b\r\n*1\r\n&1\r\n+c\r\n,2\r\n:7\r\n";
  CHECK(to_resp2(reply) == "*2\r\n*4\r\n+a\r\n$1\r\n1\r\n+b\r\n*1\r\n*2\r\n+c\r\n$1\r\n2\r\n:7\r\n");
  CHECK(to_resp3(reply) == "*2\r\n*2\r\n*2\r\n+a\r\n,1\r\n*2\r\n+b\r\n*1\r\n*1\r\n*2\r\n+c\r\n,2\r\n:7\r\n");
}

TEST_CASE("@ pair lists are maps in RESP3, and nested arrays in RESP2") {
  const auto* reply = "@2\r\n+a\r\n:1\r\n+b\r\n*1\r\n@1\r\n+c\r\n_\r\n";
  CHECK(to_resp2(reply) == "*2\r\n*2\r\n+a\r\n:1\r\n*2\r\n+b\r\n*1\r\n*1\r\n*2\r\n+c\r\n$-1\r\n");
  CHECK(to_resp3(reply) == "%2\r\n+a\r\n:1\r\n+b\r\n*1\r\n%1\r\n+c\r\n_\r\n");
}

TEST_CASE("a malformed reply becomes an error and leaves earlier output intact") {
  for (const auto* reply :
       {"", "+", "+OK", "+OK\r", "OK\r\n", "$5\r\nabc\r\n", "$2\r\nabc\r\n", "*2\r\n+a\r\n",
        "*99999999999999999999\r\n", "*4000000000\r\n+a\r\n", "%9223372036854775809\r\n",
        "&9223372036854775809\r\n", "+a\r\n+b\r\n", "=2\r\nab\r\n", "$x\r\n\r\n", ":x\r\n", ":\r\n"}) {
    std::string out = "+first\r\n";
    encode_reply(reply, protocol::resp2, out);
    CAPTURE(reply);
    CHECK(out.starts_with("+first\r\n-ERR "));
    CHECK(out.find('\n', 8) == out.size() - 1);
  }
}

TEST_CASE("a large reply is moved, not copied") {
  std::string reply = "$100000\r\n" + std::string(100'000, 'x') + "\r\n";
  const auto* original_data = reply.data();
  std::string out;
  encode_reply(std::move(reply), protocol::resp3, out);
  CHECK((out.data() == original_data));
}

TEST_CASE("a reply is incomplete until all that it declares has arrived, even if the counts overflow") {
  const std::string push = ">2\r\n$1\r\na\r\n%1\r\n+k\r\n_\r\n";
  std::string_view input = push;
  CHECK(troupe::store::next_reply(input) == push);
  for (std::size_t size = 0; size < push.size(); ++size)
    CHECK(troupe::store::next_reply(input = std::string_view(push).substr(0, size)).empty());
  CHECK(troupe::store::next_reply(input = "*2\r\n%9223372036854775807\r\n*2\r\n").empty());
  CHECK(troupe::store::next_reply(input = "$9223372036854775807\r\nshort\r\n").empty());
}

} // namespace troupe::test::reply_encoder_test
