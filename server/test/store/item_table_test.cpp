#include "server/store/databases/item_table.hpp"

#include "protocol/random_source.hpp"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

namespace troupe::test::item_table_test {

namespace {

/// The reference model, in the same order as the table.
using table_model = std::map<store::hashed_key, std::string>;

std::string_view string_value(const store::item_record& stored) {
  return stored->value.as<store::byte_string>()->first_page();
}

store::item_table::entry entry_of(const store::hashed_key_view& key, std::string_view value) {
  return {{key.hash}, store::item_record(key.bytes, value, max_wall_time, 0)};
}

/// Checks iteration and all lookups against the model.
void check_matches_model(const store::item_table& table, const table_model& expected) {
  REQUIRE(table.size() == expected.size());
  std::vector<store::hashed_key_view> keys{store::hashed_key_view("absent")};
  for (const auto& stored : expected)
    keys.emplace_back(stored.first);
  table.prefetch(keys); // has no effect, and must cope with every shape of the table
  std::size_t rank = 0;
  auto entry = table.begin();
  for (const auto& [key, value] : expected) {
    REQUIRE(store::hashed_key(entry->sort_key()) == key);
    REQUIRE(string_value(entry->value) == value);
    REQUIRE(table.find(key) == &*entry);
    REQUIRE(table.iterator_at(rank) == entry);
    REQUIRE(table.lower_bound(key) == entry);
    ++entry;
    ++rank;
  }
  REQUIRE(entry == table.end());
}

} // namespace

TEST_SUITE_BEGIN("item table");

TEST_CASE("item_table matches std::map and copies are isolated from writes") {
  for (std::uint64_t seed = 0; seed < 6; ++seed) {
    CAPTURE(seed);
    random_source rng(seed, 0);
    store::item_table table;
    table_model expected;
    std::vector<std::pair<store::item_table, table_model>> copies;
    const auto range = seed % 3 == 0 ? 50 : 60'000; // 60,000 is enough to reach max_buckets
    for (int step = 0; step < 100'000; ++step) {
      store::hashed_key key(store::hashed_key_view(std::to_string(rng.below(range))));
      if (seed >= 3)
        key.hash &= ~std::uint64_t{0} << 55; // hundreds of keys collide
      const bool shrinks = step > 70'000;
      const auto existing = expected.find(key);
      REQUIRE((table.find(key) != nullptr) == (existing != expected.end()));
      if (existing != expected.end() && rng.bernoulli(shrinks ? 0.9 : 0.2)) {
        expected.erase(existing);
        table.erase(key);
      } else if (existing != expected.end()) {
        existing->second += 'x';
        table.find_mutable(key)->value.open().as<store::byte_string>()->assign(existing->second);
      } else if (!shrinks) {
        const auto value = std::to_string(step);
        expected.emplace(key, value);
        table.insert(entry_of(key, value));
      }
      if (rng.below(20'000) == 0)
        copies.emplace_back(table, expected);
    }
    check_matches_model(table, expected);
    for (const auto& [copy, expected_copy] : copies)
      check_matches_model(copy, expected_copy);
  }
}

TEST_CASE("item_table lower_bound handles empty tables and out-of-range hashes") {
  store::item_table table;
  CHECK(table.begin() == table.end());
  CHECK(table.lower_bound(store::hashed_key_view("a")) == table.end());
  table.insert(entry_of(store::hashed_key_view("a"), ""));
  CHECK(table.lower_bound(store::hashed_key_view(std::uint64_t{0})) == table.begin());
  CHECK(table.lower_bound(store::hashed_key_view(UINT64_MAX)) ==
        table.end()); // a client can send this SCAN cursor
  table.erase(store::hashed_key_view("a"));
  CHECK(table.begin() == table.end());
}

TEST_CASE("item_table is freed incrementally without affecting copies") {
  store::item_table table;
  for (int n = 0; n < 5'000; ++n)
    table.insert(entry_of(store::hashed_key_view(std::to_string(n)), "old"));
  const auto copy = table;
  for (int n = 0; n < 5'000; ++n)
    table.find_mutable(store::hashed_key_view(std::to_string(n)))->value =
        store::item_record(std::to_string(n), "new", max_wall_time, 0);
  std::size_t values = 0;
  const auto count = [&values](const store::item_record& stored) { values += string_value(stored) == "new"; };
  while (!table.empty())
    CHECK(table.free_step(count) <= 32);
  CHECK(values == 5'000);
  CHECK(copy.size() == 5'000);
  auto other = copy;
  CHECK(other.free_step(count) == 5'000); // fully shared, so released in one step
  CHECK(string_value(copy.find(store::hashed_key_view("7"))->value) == "old");
}

} // namespace troupe::test::item_table_test
