#include "server/resp/limits.hpp"
#include "server/resp/wire/parser.hpp"

#include <doctest/doctest.h>

namespace troupe::test::resp_parser_test {

using resp::parser;

namespace {

/// Returns one line per command, with `|` after each argument, followed by the error, if any.
std::string parsed(std::string_view text, bool is_authenticated = true) {
  parser reader;
  reader.feed(text);
  std::string out;
  while (const auto command = reader.next(is_authenticated)) {
    for (const auto arg : *command)
      (out += arg) += '|';
    (out += reader.take_refusal()) += '\n';
  }
  return out + reader.error();
}

} // namespace

TEST_SUITE_BEGIN("redis: parser");

TEST_CASE("pipelined arrays of bulk strings are parsed as commands") {
  CHECK(parsed("*2\r\n$3\r\nGET\r\n$1\r\na\r\n*1\r\n$4\r\nPING\r\n") == "GET|a|\nPING|\n");
  CHECK(parsed(std::string_view("*2\r\n$4\r\nECHO\r\n$4\r\n\0\r\n!\r\n", 24)) ==
        std::string("ECHO|\0\r\n!|\n", 11));
  CHECK(parsed("*2\r\n$4\r\nECHO\r\n$0\r\n\r\n") == "ECHO||\n");
}

TEST_CASE("an empty command is skipped") { CHECK(parsed("*0\r\n*-10\r\n\r\n  \r\n\nPING\r\n") == "PING|\n"); }

TEST_CASE("inline commands follow Redis's quoting rules") {
  CHECK(parsed("SET  a\tb \r\nGET a\n") == "SET|a|b|\nGET|a|\n");
  CHECK(parsed(R"(SET "my key" 'it\'s \n' "\x41\n\"\z" "")"
               "\r\n") == "SET|my key|it's \\n|A\n\"z||\n");
  CHECK(parsed("SET a\"b c\" d\r\n") == "SET|ab c|d|\n");
}

TEST_CASE("parsing stops at the first error") {
  CHECK(parsed("SET \"a\"b\r\nPING\r\n") == "unbalanced quotes in request");
  CHECK(parsed("PING\r\n*x\r\nPING\r\n") == "PING|\ninvalid multibulk length");
  CHECK(parsed("*01\r\n") == "invalid multibulk length");
  CHECK(parsed("*3000000000\r\n") == "invalid multibulk length");
  CHECK(parsed("*1\r\nPING\r\n") == "expected '$', got 'P'");
  CHECK(parsed("*1\r\n$-1\r\n") == "invalid bulk length");
  CHECK(parsed("*1\r\n$4x\r\n") == "invalid bulk length");
}

TEST_CASE("an unterminated line is rejected after 64 KB") {
  const std::string long_line(resp::max_line_bytes, '1');
  CHECK(parsed(long_line) == "");
  CHECK(parsed(long_line + "1") == "too big inline request");
  CHECK(parsed("*" + long_line) == "too big mbulk count string");
  CHECK(parsed("*1\r\n$" + long_line) == "too big bulk count string");
}

TEST_CASE("the arguments of a command are limited to 16 MB in total") {
  const auto header = "*2\r\n$" + std::to_string(resp::max_command_bytes) + "\r\n";
  CHECK(parsed(header) == "");
  const std::string text(resp::max_command_bytes, 'x');
  CHECK(parsed(header + text + "\r\n$0\r\n\r\n").size() == text.size() + 3);
  const auto skipped = parsed("*2\r\n$4\r\nECHO" + header.substr(2) + text + "\r\nPING\r\n");
  CHECK(skipped.starts_with("ECHO|ERR The command is too long: the limit is 16 MB."));
  CHECK(skipped.ends_with("\nPING|\n"));
  CHECK(parsed("*1\r\n$536870912\r\n") == "");
  CHECK(parsed("*1\r\n$536870913\r\n") == "invalid bulk length");
}

TEST_CASE("unauthenticated clients have stricter limits") {
  CHECK(parsed("*10\r\n", false) == "");
  CHECK(parsed("*11\r\n", false) == "unauthenticated multibulk length");
  CHECK(parsed("*1\r\n$16384\r\n", false) == "");
  CHECK(parsed("*1\r\n$16385\r\n", false) == "unauthenticated bulk length");
}

TEST_CASE("put_back returns the command again, even after the input was buffered") {
  parser reader;
  reader.feed("*2\r\n$3\r\nGET\r\n$1"); // split inside a header line
  REQUIRE_FALSE(reader.next(true));
  reader.buffer_remaining();
  auto bytes = std::string("\r\na\r\n*1\r\n$4\r\nPI");
  reader.feed(bytes);
  REQUIRE(reader.next(true));
  reader.put_back();
  reader.buffer_remaining();
  bytes.assign(bytes.size(), '-');
  reader.feed("NG\r\n");
  const auto first = reader.next(true);
  REQUIRE(first);
  CHECK((*first)[1] == "a");
  const auto second = reader.next(true);
  REQUIRE(second);
  CHECK((*second)[0] == "PING");
  reader.buffer_remaining();
  CHECK(reader.buffered_bytes() == 0);
}

TEST_CASE("a discarded command is skipped, wherever it was cut") {
  const std::string input = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\nvalue\r\nPING\r\n";
  for (std::size_t cut = 4; cut < input.find("PING"); ++cut) {
    CAPTURE(cut);
    parser reader;
    std::string commands;
    for (std::size_t at = 0; at < input.size(); ++at) {
      if (at == cut)
        reader.discard_command("refused ");
      reader.feed(std::string_view(input).substr(at, 1));
      while (const auto command = reader.next(true))
        (commands += command->front()) += reader.take_refusal();
      reader.buffer_remaining();
    }
    CHECK(commands == (cut < input.find("$1") ? "refused PING" : "SETrefused PING"));
  }
}

TEST_CASE("a large argument in small chunks is parsed in linear time") {
  // Rescanning the whole input for each chunk would take minutes.
  const std::string text(resp::max_command_bytes, 'x');
  const auto input = "*1\r\n$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
  parser reader;
  constexpr std::size_t chunk = 100;
  std::size_t commands = 0;
  for (std::size_t n = 0; n < input.size(); n += chunk) {
    reader.feed(std::string_view(input).substr(n, chunk));
    while (reader.next(true))
      ++commands;
    reader.buffer_remaining();
  }
  CHECK(commands == 1);
}

} // namespace troupe::test::resp_parser_test
