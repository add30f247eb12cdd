#include "protocol/snapshot_format.hpp"

#include <doctest/doctest.h>

using namespace troupe;

TEST_CASE("snapshot parser: a record is parsed once its last byte arrives") {
  std::string text = "header\n";
  write_number(text, UINT64_MAX);
  write_text(text, "two\nlines");
  snapshot_parser in;
  std::uint64_t number = 0;
  std::string found;
  for (std::size_t offset = 0; offset < text.size(); ++offset) {
    in.feed(text.substr(offset, 1), false);
    const bool is_parsed = in.try_parse([&] {
      in.expect("header\n");
      number = in.number();
      found = in.text();
    });
    CHECK(is_parsed == (offset + 1 == text.size()));
    CHECK_FALSE(in.error());
  }
  CHECK(number == UINT64_MAX);
  CHECK(found == "two\nlines");
}

TEST_CASE("snapshot parser: a string that is read in parts is never buffered") {
  const std::string chunk(1'000, 'x');
  snapshot_parser in;
  in.feed("100000 ", false);
  auto remaining = in.begin_text();
  REQUIRE(remaining == 100'000);
  for (; remaining > 0; remaining -= chunk.size()) {
    in.feed(chunk, false);
    REQUIRE(in.text_part(remaining) == chunk);
    REQUIRE_FALSE(in.has_input());
  }
  in.feed("\nrest", true);
  in.end_text();
  CHECK(in.take_rest() == "rest");
  CHECK_FALSE(in.error());
}

TEST_CASE("snapshot parser: an endless number is rejected instead of buffered") {
  for (const auto* digit : {"0", "9"}) {
    snapshot_parser in;
    for (int n = 0; n < 21 && !in.error(); ++n) {
      in.feed(digit, false);
      in.try_parse([&] { in.number(); });
    }
    CHECK(in.error() == "byte 0 of the snapshot: invalid number");
  }
}

TEST_CASE("snapshot parser: the offset of an error includes earlier chunks") {
  snapshot_parser in;
  in.feed("12\n", false);
  CHECK(in.number() == 12);
  in.feed("x\n", true);
  in.number();
  CHECK(in.error() == "byte 3 of the snapshot: invalid number");
}
