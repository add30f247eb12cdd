// The parser of the replies that the tools receive.

#include "server/net/reply_parser.hpp"

#include <doctest/doctest.h>

namespace troupe::test::reply_parser_test {

namespace {

using net::reply_parser;
using replies = std::vector<net::resp_reply>;

replies parse_in_pieces(std::string_view text, std::size_t piece_bytes) {
  reply_parser parser;
  replies all;
  for (std::size_t offset = 0; offset < text.size(); offset += piece_bytes)
    for (auto piece = text.substr(offset, piece_bytes); !piece.empty();)
      if (auto reply = parser.parse(piece))
        all.push_back(std::move(*reply));
  return all;
}

std::string repeated(std::string_view text, std::size_t count) {
  std::string all;
  while (count-- > 0)
    all += text;
  return all;
}

} // namespace

TEST_CASE("reply parser: the replies do not depend on how the input is split") {
  constexpr std::string_view text = "+OK\r\n-ERR a\nb\r\n:-7\r\n$0\r\n\r\n$-1\r\n*-1\r\n*0\r\n"
                                    "*3\r\n$4\r\n\r\n$1\r\n*1\r\n*0\r\n$-1\r\n*2\r\n:1\r\n";
  const net::resp_reply null, empty{'*', "", {}};
  const replies expected{{'+', "OK", {}},
                         {'-', "ERR a\nb", {}},
                         {':', "-7", {}},
                         {'$', "", {}},
                         null,
                         null,
                         empty,
                         {'*', "", {{'$', "\r\n$1", {}}, {'*', "", {empty}}, null}}};
  for (std::size_t bytes = 1; bytes <= text.size(); ++bytes)
    CHECK_MESSAGE(parse_in_pieces(text, bytes) == expected, bytes);
}

TEST_CASE("reply parser: it leaves what follows a reply, such as a stream of replication") {
  std::string_view input = "+OK\r\n\nREDIS";
  CHECK(reply_parser().parse(input) == net::resp_reply{'+', "OK", {}});
  CHECK(input == "\nREDIS");
}

TEST_CASE("reply parser: malformed input fails without waiting for more") {
  for (const std::string_view text :
       {"H", "\r\n", "*1\r\n?", "$x\r\n", ":\r\n", "*1 \r\n", "$1\r\nabc", "*99999999999999999999\r\n"})
    CHECK_THROWS_WITH(parse_in_pieces(text, 1), "the reply is not valid RESP");
}

TEST_CASE("reply parser: lines and nesting have limits, which strings and arrays may exceed") {
  const std::string longest((1U << 20U) - 3, 'x');
  CHECK(parse_in_pieces('+' + longest + "\r\n", 1'000).at(0).text.size() == longest.size());
  CHECK_THROWS_WITH(parse_in_pieces('+' + longest + "xxx", 1'000), "a line of the reply exceeds 1 MiB");
  CHECK(parse_in_pieces(repeated("*1\r\n", 1'000) + "$1\r\nx\r\n", 1'000).size() == 1);
  CHECK_THROWS_WITH(parse_in_pieces(repeated("*1\r\n", 1'001), 1'000),
                    "the reply is nested too deeply: the limit is 1000 levels");
  CHECK(parse_in_pieces("$3000000\r\n" + std::string(3'000'000, 'x') + "\r\n", 1'000).at(0).text.size() ==
        3'000'000);
  CHECK(parse_in_pieces("*300000\r\n" + repeated(":1\r\n", 300'000), 4).at(0).elements.size() == 300'000);
}

TEST_CASE("reply parser: a reply that declares too much is refused at once, and each has its own limit") {
  for (const std::string_view text : {"*9223372036854775807\r\n", "$9223372036854775807\r\n", "$67108864\r\n",
                                      "*2\r\n*600000\r\n*600000\r\n"})
    CHECK_THROWS_WITH(parse_in_pieces(text, 1), "the reply exceeds 64 MiB");
  CHECK(parse_in_pieces("$67108800\r\nx", 1).empty());
  reply_parser parser;
  const auto text = repeated("$600\r\n" + std::string(600, 'x') + "\r\n", 2);
  for (std::string_view input = text; !input.empty();)
    CHECK(parser.parse(input, 1'000).has_value());
}

} // namespace troupe::test::reply_parser_test
