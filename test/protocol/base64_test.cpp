#include "protocol/base64.hpp"

#include <doctest/doctest.h>

using namespace troupe;

TEST_CASE("base64: the test vectors of RFC 4648, and bytes that are not text") {
  for (const auto& [bytes, text] : {std::pair<std::string, std::string>{"", ""},
                                    {"f", "Zg=="},
                                    {"fo", "Zm8="},
                                    {"foo", "Zm9v"},
                                    {"foob", "Zm9vYg=="},
                                    {"fooba", "Zm9vYmE="},
                                    {"foobar", "Zm9vYmFy"},
                                    {std::string("\0\xFF\xFE", 3), "AP/+"}}) {
    CHECK(to_base64(bytes) == text);
    CHECK(base64_size(bytes.size()) == text.size());
    CHECK(parse_base64(text) == bytes);
  }
}

TEST_CASE("base64: wrong digits and wrong padding are rejected") {
  for (const std::string_view text :
       {"Zg", "Zg=", "Zg===", "Zh==", "A===", "====", "Zm9v====", "Zm9vA", "Zg==Zg==", "Zm9\n", "Zm9\xFF"}) {
    CAPTURE(text);
    CHECK_FALSE(parse_base64(text).has_value());
  }
}
