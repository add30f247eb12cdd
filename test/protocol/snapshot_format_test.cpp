#include "protocol/small_state_machine.hpp"
#include "protocol/snapshot_format.hpp"

#include <doctest/doctest.h>
#include <malloc.h>

using namespace troupe;

TEST_CASE("snapshot format: numbers are LEB128, and strings have a length and no terminator") {
  for (const auto& [number, bytes] : {std::pair<std::uint64_t, std::string>{0, std::string(1, '\0')},
                                      {127, "\x7F"},
                                      {128, "\x80\x01"},
                                      {624'485, "\xE5\x8E\x26"},
                                      {UINT64_MAX, std::string(9, '\xFF') + '\x01'}}) {
    std::string out;
    write_number(out, number);
    CHECK(out == bytes);
    write_text(out, "\xFF\n");
    CHECK(out == bytes + "\x02\xFF\n");
    snapshot_parser in;
    in.feed(out, true);
    CHECK(in.number() == number);
    CHECK(in.text() == "\xFF\n");
    CHECK(in.is_at_end());
  }
}

TEST_CASE("snapshot parser: overflowing numbers and lengths beyond the input are errors") {
  const auto error_of = [](const std::string& bytes) {
    snapshot_parser in;
    in.feed(bytes, true);
    in.text();
    return in.error().value_or("");
  };
  CHECK(error_of(std::string(9, '\xFF') + '\x02').ends_with("invalid number"));
  CHECK(error_of(std::string(9, '\xFF') + '\x01').ends_with("truncated string"));
  CHECK(error_of("\x02x").ends_with("truncated string"));
  CHECK(error_of("\x80").ends_with("unexpected end of input in a number"));
}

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
  in.feed("\xA0\x8D\x06", false);
  auto remaining = in.number();
  REQUIRE(remaining == 100'000);
  for (; remaining > 0; remaining -= chunk.size()) {
    in.feed(chunk, false);
    REQUIRE(in.text_part(remaining) == chunk);
    REQUIRE_FALSE(in.has_input());
  }
  in.feed("rest", true);
  CHECK(in.take_rest() == "rest");
  CHECK_FALSE(in.error());
}

TEST_CASE("snapshot parser: an endless number is rejected instead of buffered") {
  for (const auto* byte : {"\x80", "\xFF"}) {
    snapshot_parser in;
    for (int n = 0; n < 10 && !in.error(); ++n) {
      in.feed(byte, false);
      in.try_parse([&] { in.number(); });
    }
    CHECK(in.error() == "byte 0 of the snapshot: invalid number");
  }
}

TEST_CASE("snapshot parser: the offset of an error includes earlier chunks") {
  snapshot_parser in;
  in.feed("\xA0\x8D\x06", false);
  CHECK(in.number() == 100'000);
  in.feed(std::string("\x80\0", 2), true); // a longer form of 0
  in.number();
  CHECK(in.error() == "byte 3 of the snapshot: invalid number");
}

TEST_CASE("snapshot buffer: a small state machine loads its snapshot from little more than one copy") {
  static const auto allocated = [] { return mallinfo2().uordblks + mallinfo2().hblkhd; };
  struct gauge : small_state_machine<gauge> {
    gauge() = default;
    bool is_read(const command&) const override { return true; }
    std::string read(const command&, wall_time) override { return ""; }
    std::string apply(const command&, const apply_context&) override { return ""; }
    void save(std::string&) const {}
    void load(snapshot_parser& in) {
      peak = allocated();
      in.text_part(UINT64_MAX);
    }
    std::size_t peak = 0;
  };
  const std::string chunk(1 << 20, 'x');
  for (const std::size_t chunks : {9U, 17U, 24U}) { // a buffer that doubles is half empty after the first two
    gauge machine;
    const auto reader = machine.make_snapshot_reader();
    const auto before = allocated();
    for (std::size_t i = 1; i <= chunks; ++i)
      REQUIRE_FALSE(reader->read(chunk, i == chunks));
    machine.load_snapshot(*reader);
    CHECK(machine.peak <= before + chunks * chunk.size() * 5 / 4);
  }
}
