#include "protocol/quote.hpp"

#include <doctest/doctest.h>

using namespace troupe;

TEST_CASE("escape leaves only printable ASCII") {
  CHECK(escape("a \"b\" \\\r\n\t\x1b\x7f\xC3\xBC") == R"(a \"b\" \\\x0d\x0a\x09\x1b\x7f\xc3\xbc)");
}

TEST_CASE("quote_bytes uses the notation of redis-cli") {
  CHECK(quote_bytes("\"\r\n\t\a\b\x1b\xC3\xBC") == R"("\"\r\n\t\a\b\x1b\xc3\xbc")");
  CHECK(quote_bytes("abc", 2) == R"("ab"...)");
}

TEST_CASE("printable keeps quotes and valid UTF-8, but no control character") {
  CHECK(printable("\"\xC3\xBC\"\x1b[0m") == "\"\xC3\xBC\"\\x1b[0m");
  CHECK(printable("\xC3\xBC\xFF") == R"(\xc3\xbc\xff)");
}

TEST_CASE(
    "printable escapes the controls, line ends and direction marks beyond ASCII, but not their neighbours") {
  CHECK(printable("\xC2\x9B"
                  "2J\xE2\x80\xA8") == R"(\xc2\x9b2J\xe2\x80\xa8)");
  CHECK(printable("\xE2\x80\xAE-\xE2\x80\xAC") == R"(\xe2\x80\xae-\xe2\x80\xac)");
  CHECK(printable("\xC2\xA0\xE2\x80\xA7\xE2\x80\xAF") == "\xC2\xA0\xE2\x80\xA7\xE2\x80\xAF");
}

TEST_CASE("quote shortens a long text between characters, and gives its length") {
  CHECK(quote("a\"b") == R"("a\"b")");
  CHECK(quote("a\xC3\xBC-----z", 4) == R"("a[...]-z" (9 bytes))");
  CHECK(quote("abc", 0) == R"("[...]" (3 bytes))");
}
