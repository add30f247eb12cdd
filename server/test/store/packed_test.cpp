// Model-based tests of the packed containers.

#include "protocol/random_source.hpp"
#include "server/store/databases/item.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace troupe::test::packed {

namespace {

using model = std::vector<std::string>;

std::string random_bytes(random_source& rng, std::size_t max_size) {
  std::string bytes = std::to_string(rng.below(1'000'000));
  bytes.resize(rng.below(max_size + 1), static_cast<char>(rng.below(256)));
  return bytes;
}

model elements_of(const store::listpack& packed) {
  model elements;
  for (std::size_t index = 0; index < packed.size(); ++index)
    elements.emplace_back(packed[index]);
  return elements;
}

auto position(model& elements, std::size_t index) {
  return elements.begin() + static_cast<std::ptrdiff_t>(index);
}

void check_matches_model(const store::quicklist& actual, const model& expected) {
  REQUIRE(actual.size() == expected.size());
  REQUIRE(std::equal(expected.begin(), expected.end(), actual.begin()));
  auto backwards = actual.end();
  REQUIRE(std::all_of(expected.rbegin(), expected.rend(),
                      [&](const auto& text) { return *--backwards == text; }));
  store::quicklist rebuilt; // has other block boundaries, like a list that is loaded from a snapshot
  for (const auto& element : expected)
    rebuilt.insert(rebuilt.size(), element);
  REQUIRE(actual.bytes() == rebuilt.bytes());
}

/// Counts the blocks, within each of which the elements are adjacent in memory.
std::size_t block_count(const store::quicklist& elements) {
  std::size_t blocks = 0;
  const char* previous_end = nullptr;
  for (const auto element : elements)
    blocks += std::exchange(previous_end, element.data() + element.size()) != element.data();
  return blocks;
}

} // namespace

TEST_SUITE_BEGIN("packed");

TEST_CASE("a listpack matches std::vector and copies are isolated from writes") {
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    CAPTURE(seed);
    random_source rng(seed, 0);
    store::listpack actual;
    model expected;
    std::vector<std::pair<store::listpack, model>> copies;
    for (int step = 0; step < 500; ++step) {
      const auto element = random_bytes(rng, seed % 2 == 0 ? 3 : 64);
      const auto index = rng.below(expected.size() + 1);
      if (const auto choice = rng.below(4); index == expected.size() || choice < 2) {
        actual.insert(index, element);
        expected.insert(position(expected, index), element);
      } else if (choice == 2) {
        actual.replace(index, element);
        expected[index] = element;
      } else {
        const auto count = 1 + rng.below(std::min<std::size_t>(2, expected.size() - index));
        actual.erase(index, count);
        expected.erase(position(expected, index), position(expected, index + count));
      }
      REQUIRE(elements_of(actual) == expected);
      REQUIRE(position(expected, actual.find(element)) == std::ranges::find(expected, element));
      if (rng.below(20) == 0)
        copies.emplace_back(actual, expected);
    }
    for (const auto& [copy, elements] : copies)
      REQUIRE(elements_of(copy) == elements);
  }
}

TEST_CASE("a quicklist matches std::vector and copies are isolated from writes") {
  for (std::uint64_t seed = 0; seed < 6; ++seed) {
    CAPTURE(seed);
    random_source rng(seed, 0);
    store::quicklist actual;
    model expected;
    std::vector<std::pair<store::quicklist, model>> copies;
    for (int step = 0; step < 6'000; ++step) {
      const auto size = expected.size();
      const auto index =
          rng.pick(std::vector<std::size_t>{0, size, rng.below(size + 1), rng.below(size + 1)});
      if (rng.below(500) == 0) {
        const auto count = rng.below(size / 4 + 1);
        actual.trim_front(count);
        expected.erase(expected.begin(), position(expected, count));
      } else if (size == 0 || rng.bernoulli(step < 3'500 ? 0.85 : 0.1)) {
        const auto element = random_bytes(rng, rng.below(20) < seed * 3 ? 2'000 : 30);
        actual.insert(index, element);
        expected.insert(position(expected, index), element);
      } else {
        const auto erased = std::min(index, size - 1);
        REQUIRE(actual.at(erased) == expected[erased]);
        actual.erase(erased);
        expected.erase(position(expected, erased));
      }
      if (rng.below(600) == 0)
        copies.emplace_back(actual, expected);
    }
    copies.emplace_back(actual, expected);
    for (const auto& [copy, elements] : copies)
      check_matches_model(copy, elements);
  }
}

TEST_CASE("a quicklist merges sparse blocks") {
  store::quicklist elements;
  for (int n = 0; n < 6'400; ++n)
    elements.insert(elements.size(), "element");
  for (auto index = elements.size(); index-- > 0;)
    if (index % 16 != 0)
      elements.erase(index);
  CHECK(block_count(elements) <= 15);
}

TEST_CASE("writes next to a large list element do not copy it") {
  store::list elements;
  elements.insert(0, std::string(100'000, 'x'));
  const void* const address = elements.at(0).data();
  const auto copy = elements;
  elements.insert(1, "after");
  elements.insert(0, "before");
  elements.replace(2, "changed");
  elements.erase(0);
  CHECK(static_cast<const void*>(elements.at(0).data()) == address);
}

TEST_CASE("stream entries are found by ID across blocks") {
  store::stream_entries entries;
  const std::string value(200, 'v');
  const std::vector<std::string_view> fields{"field", value};
  for (std::uint64_t n = 0; n < 5'000; ++n)
    entries.append({2 * n + 1, UINT64_MAX - n}, fields);
  for (std::uint64_t n = 0; n < 5'000; ++n) {
    REQUIRE(entries.rank({2 * n, 0}) == n);
    REQUIRE(!entries.find({2 * n + 1, 0}));
    REQUIRE(entries.find({2 * n + 1, UINT64_MAX - n}).value().fields.count() == 2);
  }
  CHECK(entries.rank(store::max_stream_id) == 5'000);
}

TEST_CASE("a difference restores the old listpack") {
  random_source rng(1, 0);
  const auto contents = [](const store::listpack& packed) {
    std::vector<std::string_view> elements;
    for (std::size_t index = 0; index < packed.size(); ++index)
      elements.push_back(packed[index]);
    return elements;
  };
  store::listpack newer;
  for (int step = 0; step < 1'000; ++step) {
    const auto old = newer;
    for (auto changes = rng.below(5); changes > 0; --changes)
      if (rng.below(40) < newer.size())
        newer.erase(rng.below(newer.size()));
      else
        newer.insert(newer.size() / 2, std::string(rng.below(20), 'x')); // often a duplicate
    const auto restored = store::listpack_difference(old, newer).restore(newer);
    REQUIRE(contents(restored) == contents(old));
  }
}

TEST_CASE("a byte_string matches std::string") {
  random_source rng(1, 0);
  store::byte_string actual;
  std::string expected;
  for (int step = 0; step < 3'000; ++step) {
    const auto bytes = random_bytes(rng, 40);
    const auto offset = rng.below(60);
    if (const auto choice = rng.below(3); choice == 0) {
      actual.assign(expected = bytes);
    } else if (choice == 1) {
      actual.resize(offset);
      expected.resize(offset);
    } else {
      actual.write_at(offset, bytes);
      expected.resize(std::max(expected.size(), offset + bytes.size()));
      expected.replace(offset, bytes.size(), bytes);
    }
    REQUIRE(actual.substr(0) == expected);
    REQUIRE(store::byte_string(actual).heap_bytes() == actual.heap_bytes());
  }
}

TEST_SUITE_END();

} // namespace troupe::test::packed
