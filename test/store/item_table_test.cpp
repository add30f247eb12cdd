#include "store/item_table.hpp"

#include "store/random_source.hpp"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

using namespace troupe;

namespace {

/// The reference model, in the same order as the table.
using texts = std::map<kv::name, std::string>;

const std::string& text_of(const kv::shared_item& i) { return *i->value.as<std::string>(); }

/// Checks iteration and all lookups against the model.
void check_same(const kv::item_table& t, const texts& m) {
  REQUIRE(t.size() == m.size());
  std::size_t rank = 0;
  auto entry = t.begin();
  for (const auto& [key, value] : m) {
    REQUIRE(entry->key == key);
    REQUIRE(text_of(entry->value) == value);
    REQUIRE(t.find(key) == &*entry);
    REQUIRE(t.from(rank) == entry);
    REQUIRE(t.lower_bound(key) == entry);
    ++entry;
    ++rank;
  }
  REQUIRE(entry == t.end());
}

} // namespace

TEST_SUITE_BEGIN("item table");

TEST_CASE("item_table matches std::map and copies are isolated from writes") {
  for (std::uint64_t seed = 0; seed < 6; ++seed) {
    CAPTURE(seed);
    random_source chance(seed, 0);
    kv::item_table t;
    texts m;
    std::vector<std::pair<kv::item_table, texts>> copies;
    const auto range = seed % 3 == 0 ? 50 : 60'000; // 60,000 is enough to reach max_buckets
    for (int step = 0; step < 100'000; ++step) {
      const kv::name key(kv::name_view(std::to_string(chance.below(range))));
      const bool shrinks = step > 70'000;
      const auto there = m.find(key);
      REQUIRE((t.find(key) != nullptr) == (there != m.end()));
      if (there != m.end() && chance.chance(shrinks ? 0.9 : 0.2)) {
        m.erase(there);
        t.erase(key);
      } else if (there != m.end()) {
        there->second += 'x';
        *t.change(key)->value.change().value.as<std::string>() += 'x';
      } else if (!shrinks) {
        const auto value = std::to_string(step);
        m.emplace(key, value);
        t.insert(key, kv::shared_item({value}));
      }
      if (chance.below(20'000) == 0)
        copies.emplace_back(t, m);
    }
    check_same(t, m);
    for (const auto& [copy, then] : copies)
      check_same(copy, then);
  }
}

TEST_CASE("item_table lower_bound handles empty tables and out-of-range hashes") {
  kv::item_table t;
  CHECK(t.begin() == t.end());
  CHECK(t.lower_bound(kv::name_view("a")) == t.end());
  t.insert(kv::name(kv::name_view("a")), kv::shared_item({}));
  CHECK(t.lower_bound(kv::name_view(std::uint64_t{0})) == t.begin());
  CHECK(t.lower_bound(kv::name_view(UINT64_MAX)) == t.end()); // a client can send this SCAN cursor
  t.erase(kv::name_view("a"));
  CHECK(t.begin() == t.end());
}

TEST_CASE("item_table is freed incrementally without affecting copies") {
  kv::item_table t;
  for (int n = 0; n < 5'000; ++n)
    t.insert(kv::name(kv::name_view(std::to_string(n))), kv::shared_item({std::string("old")}));
  const auto copy = t;
  for (int n = 0; n < 5'000; ++n)
    t.change(kv::name_view(std::to_string(n)))->value = kv::shared_item({std::string("new")});
  std::size_t values = 0;
  const auto count = [&values](const kv::shared_item& i) { values += text_of(i) == "new"; };
  while (!t.empty())
    CHECK(t.shed(count) <= 32);
  CHECK(values == 5'000);
  CHECK(copy.size() == 5'000);
  auto other = copy;
  CHECK(other.shed(count) == 5'000); // fully shared, so released in one step
  CHECK(text_of(copy.find(kv::name_view("7"))->value) == "old");
}
