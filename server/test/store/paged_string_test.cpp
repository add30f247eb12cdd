// Long strings are pages, which no command reveals.

#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::paged_strings {

namespace {

using store::byte_string;

constexpr std::size_t page = byte_string::page_bytes;

/// Mostly at or beside the boundary of a page.
std::size_t random_offset(random_source& rng, std::size_t max_pages) {
  const auto boundary = page * rng.below(max_pages + 1);
  return rng.bernoulli(0.3) ? boundary + rng.below(page)
                            : std::max<std::size_t>(boundary + rng.below(5), 2) - 2;
}

/// No two of its pages are equal.
std::string random_text(random_source& rng, std::size_t size) {
  const auto word = fmt::format("{:011}", rng.below(100'000'000'000));
  std::string text = word;
  while (text.size() < size)
    text += text;
  return text.substr(0, size);
}

void write_at(std::string& model, std::size_t offset, const std::string& bytes) {
  model.resize(std::max(model.size(), offset + bytes.size()));
  model.replace(offset, bytes.size(), bytes);
}

std::string bulk(const std::string& bytes) { return fmt::format("${}\r\n{}\r\n", bytes.size(), bytes); }

/// Sends a random write to the key, and makes the same change to the model.
void random_write(keyspace_fixture& node, std::string& model, random_source& rng) {
  const auto offset = random_offset(rng, 3);
  const auto text = random_text(rng, 1 + (rng.bernoulli(0.2) ? random_offset(rng, 2) : rng.below(5)));
  if (const auto choice = rng.below(10); choice == 0) {
    node.execute({"SET", "k", model = text});
  } else if (choice < 3) {
    node.execute({"APPEND", "k", text});
    model += text;
  } else if (choice < 6) {
    node.execute({"SETRANGE", "k", std::to_string(offset), text});
    write_at(model, offset, text);
  } else if (choice < 8) {
    node.run(fmt::format("SETBIT k {} 1", 8 * offset));
    model.resize(std::max(model.size(), offset + 1));
    model[offset] |= '\x80';
  } else {
    node.run(fmt::format("BITFIELD k SET u24 {} {}", 8 * offset, 0x616263));
    write_at(model, offset, "abc");
    REQUIRE(node.run(fmt::format("BITFIELD_RO k GET u16 {}", 8 * offset + 4)) == fmt::format("[{}]", 0x1626));
  }
}

} // namespace

TEST_SUITE_BEGIN("paged strings");

TEST_CASE("long strings that share pages match std::string") {
  random_source rng(1, 0);
  std::array<byte_string, 3> actual;
  std::array<std::string, 3> expected;
  for (int step = 0; step < 2'000; ++step) {
    CAPTURE(step);
    const auto n = rng.below(actual.size());
    const auto offset = random_offset(rng, step % 20 == 0 ? 70 : 3); // a leaf of the tree has 31 pages
    const auto bytes = random_text(rng, random_offset(rng, 2));
    if (const auto choice = rng.below(6); choice == 0) {
      actual[n].assign(expected[n] = bytes);
    } else if (choice == 1) {
      actual[n].resize(offset);
      expected[n].resize(offset);
    } else if (choice == 2) {
      actual[n] = actual[(n + 1) % actual.size()];
      expected[n] = expected[(n + 1) % actual.size()];
    } else {
      actual[n].write_at(offset, bytes);
      write_at(expected[n], offset, bytes);
    }
    for (std::size_t m = 0; m < actual.size(); ++m)
      REQUIRE((actual[m].substr(0) == expected[m] && actual[m] == expected[m]));
    const auto begin = std::min(random_offset(rng, 3), expected[n].size());
    REQUIRE((actual[n].substr(begin, bytes.size()) == expected[n].substr(begin, bytes.size())));
  }
}

TEST_CASE("writes to a long string match std::string, and savepoints and views keep the old bytes") {
  random_source rng(1, 0);
  keyspace_fixture node;
  std::string model;
  for (int round = 0; round < 300; ++round) {
    CAPTURE(round);
    const auto before = node.snapshot();
    const auto view = round % 2 == 0 ? node.state.take_snapshot() : nullptr;
    {
      const auto savepoint = node.state.make_savepoint();
      auto reverted = model;
      for (auto count = rng.below(5); count > 0; --count)
        random_write(node, reverted, rng);
    }
    REQUIRE((node.snapshot() == before));
    random_write(node, model, rng);
    REQUIRE((node.execute({"GET", "k"}) == bulk(model)));
    const auto first = std::min(random_offset(rng, 3), model.size() - 1);
    const auto count = 1 + random_offset(rng, 1);
    REQUIRE((node.execute(split_args(fmt::format("GETRANGE k {} {}", first, first + count - 1))) ==
             bulk(model.substr(first, count))));
    std::string viewed;
    REQUIRE((!view || (view->write_chunk(viewed, SIZE_MAX / 2) && viewed == before)));
  }
}

TEST_CASE_FIXTURE(keyspace_fixture, "commands that need a whole string see all of its pages") {
  const auto digits = std::string(page, '0') + "1";
  const auto larger = std::string(page, '0') + "2";
  execute({"MSET", "w:a", larger, "w:b", digits, "one", "1"});
  run("RPUSH l a b");
  check_transcript(R"(
    INCR w:a -> ERR value is not an integer or out of range
    INCRBYFLOAT w:a 1 -> ERR value is not a valid float
    OBJECT ENCODING w:a -> "raw"
    SORT l BY w:* -> ["b" "a"]
    SORT l BY w:* ALPHA -> ["b" "a"]
    LCS w:b one -> "1"
  )");
  CHECK((execute(split_args("SORT l ALPHA GET w:*")) == "*2\r\n" + bulk(larger) + bulk(digits)));
  const auto payload = execute({"DUMP", "w:b"});
  std::string_view rest = payload;
  REQUIRE(execute({"RESTORE", "copy", "0", std::string(store::next_token(rest).value().text)}) == "+OK\r\n");
  CHECK(execute({"DELIFEQ", "copy", larger}) == ":0\r\n");
  CHECK(execute({"DELIFEQ", "copy", digits}) == ":1\r\n");

  const auto sparse_header = std::string("HYLL\1") + std::string(11, '\0');
  execute({"SET", "p", sparse_header + std::string(16'384, '\0')}); // an opcode for each register
  check_transcript(R"(
    PFCOUNT p -> 0
    PFADD p a -> 1
    PFCOUNT p -> 1
  )");
}

TEST_CASE("a long string counts as one allocation, and its pages need no more than that") {
  for (std::size_t bytes = 16 << 10; bytes <= 4 << 20; bytes = store::allocation_size(bytes + 1)) {
    CAPTURE(bytes);
    const auto before = store::counted_heap::bytes();
    byte_string text;
    text.resize(bytes);
    const auto used = static_cast<std::size_t>(store::counted_heap::bytes() - before);
    CHECK(text.heap_bytes() == bytes);
    CHECK(used < bytes + bytes / 100);
  }
}

TEST_CASE_FIXTURE(keyspace_fixture, "a very long string is freed in steps") {
  for (const auto* const line : {"DEL k", "SET k short"}) {
    run("SETRANGE k 70000000 x");
    run(line);
    CHECK_MESSAGE(state.free_step(), line);
    CHECK_MESSAGE(!state.free_step(), line);
  }
}

TEST_SUITE_END();

} // namespace troupe::test::paged_strings
