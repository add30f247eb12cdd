#include "store/types/tree.hpp"

#include "store/random_source.hpp"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

using namespace troupe;

namespace {

using numbers = kv::tree<int, std::string>;
using sequence = kv::tree<kv::nothing, int>;

using model = std::map<int, std::string>;

/// Checks iteration and all lookups against the model.
void check_same(const numbers& t, const model& m) {
  REQUIRE(t.size() == m.size());
  std::size_t rank = 0;
  auto entry = t.begin();
  for (const auto& [key, value] : m) {
    REQUIRE(entry->key == key);
    REQUIRE(entry->value == value);
    REQUIRE(t.find(key)->value == value);
    REQUIRE(t.rank(key) == rank);
    REQUIRE(t.at(rank).key == key);
    ++entry;
    ++rank;
  }
  REQUIRE(entry == t.end());
}

} // namespace

TEST_SUITE_BEGIN("tree");

TEST_CASE("a tree matches std::map and copies are isolated from writes") {
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    CAPTURE(seed);
    random_source chance(seed, 0);
    numbers t;
    model m;
    std::vector<std::pair<numbers, model>> copies;
    const auto range = seed % 3 == 0 ? 50 : 3000;
    // Grow the tree, then shrink it.
    for (int step = 0; step < 6000; ++step) {
      const int key = static_cast<int>(chance.below(range));
      const bool shrinks = step > 3000;
      if (m.contains(key) && chance.chance(shrinks ? 0.9 : 0.2)) {
        m.erase(key);
        chance.chance(0.5) ? t.erase(key) : t.erase_at(t.rank(key));
      } else if (m.contains(key)) {
        m[key] += 'x';
        t.change(key)->value += 'x';
      } else if (!shrinks) {
        m[key] = std::to_string(step);
        t.insert(key, std::to_string(step));
      }
      REQUIRE(t.size() == m.size());
      REQUIRE((t.find(key) != nullptr) == m.contains(key));
      if (chance.below(1000) == 0)
        copies.emplace_back(t, m);
    }
    check_same(t, m);
    for (const auto& [copy, then] : copies)
      check_same(copy, then);
  }
}

TEST_CASE("split_front leaves two valid trees") {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    CAPTURE(seed);
    random_source chance(seed, 0);
    numbers t;
    model m;
    const auto size = static_cast<int>(chance.below(3000)) + 1;
    for (int n = 0; n < size; ++n)
      m[n * 3] = "", t.insert(n * 3);
    const auto copy = t;
    const auto whole = m;
    const auto count = chance.below(m.size() + 1);
    auto front = t.cut_front(count);
    model first;
    for (auto n = count; n > 0; --n)
      first.insert(m.extract(m.begin()));
    check_same(front, first);
    check_same(t, m);
    check_same(copy, whole);
    for (int step = 0; step < 500; ++step) {
      const int key = static_cast<int>(chance.below(static_cast<std::uint64_t>(size) * 3));
      for (auto [tree, all] : {std::pair(&t, &m), std::pair(&front, &first)}) {
        if (all->erase(key) > 0)
          tree->erase(key);
        else
          (*all)[key] = "new", tree->insert(key, "new");
      }
    }
    check_same(front, first);
    check_same(t, m);
  }
}

TEST_CASE("a tree without keys is a sequence") {
  random_source chance(1, 0);
  sequence t;
  std::vector<int> m;
  for (int step = 0; step < 5000; ++step) {
    const auto place = chance.below(m.size() + 1);
    if (place < m.size() && chance.chance(step < 3000 ? 0.2 : 0.8)) {
      t.erase_at(place);
      m.erase(m.begin() + static_cast<std::ptrdiff_t>(place));
    } else {
      t.insert_at(place, {{}, step});
      m.insert(m.begin() + static_cast<std::ptrdiff_t>(place), step);
    }
  }
  REQUIRE(t.size() == m.size());
  for (std::size_t n = 0; n < m.size(); ++n)
    REQUIRE(t.at(n).value == m[n]);
  auto last = t.end();
  for (auto n = m.size(); n > 0; --n)
    REQUIRE((--last)->value == m[n - 1]);
}

TEST_CASE("a tree is freed incrementally without affecting copies") {
  numbers t;
  for (int n = 0; n < 10'000; ++n)
    t.insert(n, std::string(20, 'x'));
  const auto copy = t;
  t.change(5000)->value = "changed";
  int values = 0;
  const auto count = [&values](std::string&) { ++values; };
  while (!t.empty())
    t.shed(count);
  CHECK(values > 0);
  CHECK(values < 100); // only the modified leaf was unshared
  CHECK(copy.find(5000)->value == std::string(20, 'x'));

  auto own = copy;
  for (int n = 0; n < 10'000; ++n)
    own.change(n)->value += 'y';
  values = 0;
  while (!own.empty())
    CHECK(own.shed(count) <= 32);
  CHECK(values == 10'000);
  CHECK(copy.size() == 10'000);
}
