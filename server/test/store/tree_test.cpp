#include "server/store/types/tree.hpp"

#include "protocol/invariant.hpp"
#include "protocol/random_source.hpp"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

namespace troupe::test::tree_test {

namespace {

using int_tree = store::tree<int, std::string>;
using sequence = store::tree<store::unit, int>;

using model = std::map<int, std::string>;

/// Checks iteration and all lookups against the model.
void check_matches_model(const int_tree& actual, const model& expected) {
  REQUIRE(actual.size() == expected.size());
  std::size_t rank = 0;
  auto entry = actual.begin();
  for (const auto& [key, value] : expected) {
    REQUIRE(entry->key == key);
    REQUIRE(entry->value == value);
    REQUIRE(actual.find(key)->value == value);
    REQUIRE(actual.rank(key) == rank);
    REQUIRE(actual.at(rank).key == key);
    ++entry;
    ++rank;
  }
  REQUIRE(entry == actual.end());
}

} // namespace

TEST_SUITE_BEGIN("tree");

TEST_CASE("a tree matches std::map and copies are isolated from writes") {
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    CAPTURE(seed);
    random_source rng(seed, 0);
    int_tree actual;
    model expected;
    std::vector<std::pair<int_tree, model>> copies;
    const auto range = seed % 3 == 0 ? 50 : 3000;
    // Grow the tree, then shrink it.
    for (int step = 0; step < 6000; ++step) {
      const int key = static_cast<int>(rng.below(range));
      const bool shrinks = step > 3000;
      if (expected.contains(key) && rng.bernoulli(shrinks ? 0.9 : 0.2)) {
        if (rng.bernoulli(0.5))
          REQUIRE(actual.erase(key).value == expected[key]);
        else
          actual.erase_at(actual.rank(key));
        expected.erase(key);
      } else if (expected.contains(key)) {
        expected[key] += 'x';
        actual.find_mutable(key)->value += 'x';
      } else if (!shrinks) {
        expected[key] = std::to_string(step);
        actual.insert(key, std::to_string(step));
      }
      REQUIRE(actual.size() == expected.size());
      REQUIRE((actual.find(key) != nullptr) == expected.contains(key));
      if (rng.below(1000) == 0)
        copies.emplace_back(actual, expected);
    }
    check_matches_model(actual, expected);
    for (const auto& [copy, expected_copy] : copies)
      check_matches_model(copy, expected_copy);
  }
}

TEST_CASE("split_front leaves two valid trees") {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    CAPTURE(seed);
    random_source rng(seed, 0);
    int_tree actual;
    model expected;
    const auto size = static_cast<int>(rng.below(3000)) + 1;
    for (int n = 0; n < size; ++n)
      expected[n * 3] = "", actual.insert(n * 3);
    const auto copy = actual;
    const auto expected_copy = expected;
    const auto count = rng.below(expected.size() + 1);
    auto front = actual.split_front(count);
    model expected_front;
    for (auto n = count; n > 0; --n)
      expected_front.insert(expected.extract(expected.begin()));
    check_matches_model(front, expected_front);
    check_matches_model(actual, expected);
    check_matches_model(copy, expected_copy);
    for (int step = 0; step < 500; ++step) {
      const int key = static_cast<int>(rng.below(static_cast<std::uint64_t>(size) * 3));
      for (auto [tree, reference] : {std::pair(&actual, &expected), std::pair(&front, &expected_front)}) {
        if (reference->erase(key) > 0)
          tree->erase(key);
        else
          (*reference)[key] = "new", tree->insert(key, "new");
      }
    }
    check_matches_model(front, expected_front);
    check_matches_model(actual, expected);
  }
}

TEST_CASE("append joins trees of any heights") {
  random_source rng(1, 0);
  for (int round = 0; round < 60; ++round) {
    int_tree actual;
    model expected;
    int next_key = 0;
    for (int part = 0; part < 8; ++part) {
      int_tree tail;
      for (auto count = rng.below(rng.pick(std::vector<std::uint64_t>{3, 60, 2'000})); count > 0; --count) {
        expected[next_key += 2] = "";
        tail.insert(next_key);
      }
      actual.append(tail);
      auto front = actual.split_front(rng.below(actual.size() + 1));
      front.append(std::exchange(actual, {}));
      actual = front;
    }
    for (int step = 0; step < 300; ++step) {
      const auto key = static_cast<int>(rng.below(static_cast<std::uint64_t>(next_key) + 1));
      if (expected.erase(key) > 0)
        actual.erase(key);
      else
        expected[key] = "", actual.insert(key);
    }
    check_matches_model(actual, expected);
  }
}

TEST_CASE("a tree without keys is a sequence") {
  random_source rng(1, 0);
  sequence actual;
  std::vector<int> expected;
  for (int step = 0; step < 5000; ++step) {
    const auto position = rng.below(expected.size() + 1);
    if (position < expected.size() && rng.bernoulli(step < 3000 ? 0.2 : 0.8)) {
      actual.erase_at(position);
      expected.erase(expected.begin() + static_cast<std::ptrdiff_t>(position));
    } else {
      actual.insert_at(position, {{}, step});
      expected.insert(expected.begin() + static_cast<std::ptrdiff_t>(position), step);
    }
  }
  REQUIRE(actual.size() == expected.size());
  for (std::size_t n = 0; n < expected.size(); ++n)
    REQUIRE(actual.at(n).value == expected[n]);
  auto last = actual.end();
  for (auto n = expected.size(); n > 0; --n)
    REQUIRE((--last)->value == expected[n - 1]);
}

TEST_CASE("a tree is freed incrementally without affecting copies") {
  int_tree actual;
  for (int n = 0; n < 10'000; ++n)
    actual.insert(n, std::string(20, 'x'));
  const auto copy = actual;
  actual.find_mutable(5000)->value = "changed";
  int values = 0;
  const auto count = [&values](std::string&) { ++values; };
  while (!actual.empty())
    actual.free_step(count);
  CHECK(values > 0);
  CHECK(values < 100); // only the modified leaf was unshared
  CHECK(copy.find(5000)->value == std::string(20, 'x'));

  auto unshared = copy;
  for (int n = 0; n < 10'000; ++n)
    unshared.find_mutable(n)->value += 'y';
  values = 0;
  while (!unshared.empty())
    CHECK(unshared.free_step(count) <= 32);
  CHECK(values == 10'000);
  CHECK(copy.size() == 10'000);
}

TEST_CASE("a violated precondition of a tree is reported with its source line") {
  int_tree numbers;
  numbers.insert(1, "one");
  const auto in_tree = doctest::Contains("types/tree.hpp:");
  CHECK_THROWS_WITH_AS(int_tree(numbers).insert(1, "again"), in_tree, invariant_violation);
  CHECK_THROWS_WITH_AS(int_tree(numbers).erase(0), in_tree, invariant_violation);
  CHECK_THROWS_WITH_AS(int_tree(numbers).erase(2), in_tree, invariant_violation);
  CHECK_THROWS_WITH_AS(int_tree(numbers).erase_at(1), in_tree, invariant_violation);
  CHECK_THROWS_WITH_AS(numbers.at(1), in_tree, invariant_violation);
}

} // namespace troupe::test::tree_test
