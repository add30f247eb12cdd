#pragma once
// A state machine with every kind of type and of declared change. test/golden/typed.txt has its bytes, so it
// must never change.

#include "protocol/typed/machine.hpp"

#include <limits>
#include <map>
#include <set>

namespace typed_sample {

enum class colour : std::int8_t { red = -1, green = 5, blue };
TROUPE_ENUM(colour, red, green, blue);
TROUPE_ENUM_CHANGES(colour, added(2, colour::blue));

struct point {
  std::int32_t y = 0, x = 0;
  TROUPE_FIELDS("point", y, x);
  auto operator<=>(const point&) const = default;
};
struct blank {
  TROUPE_FIELDS("blank");
  TROUPE_CHANGES(added(2));
  bool operator==(const blank&) const = default;
};
struct tree {
  std::vector<tree> children;
  TROUPE_FIELDS("tree", children);
  bool operator==(const tree&) const = default;
};

struct everything {
  bool flag = false;
  char letter = 0;
  std::tuple<std::int8_t, std::int16_t, std::int32_t, std::int64_t> with_sign{};
  std::tuple<std::uint8_t, std::uint16_t, std::uint32_t, std::uint64_t> without_sign{};
  std::pair<float, double> reals{};
  std::string text{};
  std::vector<std::byte> bytes{};
  std::chrono::milliseconds wait{};
  troupe::log_index index{};
  std::vector<colour> colours{};
  std::array<point, 2> corners{};
  std::tuple<std::array<int, 0>, std::tuple<>, std::monostate> empties{};
  std::set<point> places{};
  std::multiset<std::int32_t> scores{};
  std::map<std::string, std::optional<std::uint32_t>> limits{};
  std::multimap<colour, bool> votes{};
  std::vector<std::expected<void, colour>> results{};
  std::vector<std::variant<std::string, point, std::monostate, blank, std::vector<point>>> choices{};
  tree family{};
  std::uint8_t old_count = 0;
  std::uint64_t count = 0;
  TROUPE_FIELDS("everything", flag, letter, with_sign, without_sign, reals, text, bytes, wait, index, colours,
                corners, empties, places, scores, limits, votes, results, choices, family, old_count, count);
  TROUPE_CHANGES(renamed(&everything::old_count, "total"), removed(2, &everything::old_count),
                 added(2, &everything::count, 7));
  bool operator==(const everything&) const = default;
};

struct put {
  everything value;
  TROUPE_FIELDS("put", value);
};
struct get {
  TROUPE_FIELDS("get");
};
struct set_ratio {
  double ratio = 0;
  TROUPE_FIELDS("set_ratio", ratio);
};

struct museum {
  using commands = troupe::commands<put, get, set_ratio>;
  everything value;
  TROUPE_FIELDS("museum", value);

  void apply(put cmd) { value = std::move(cmd.value); }
  double apply(const set_ratio& cmd) { return cmd.ratio; }
  const everything& read(const get&) const { return value; }
};

/// Returns a value that this version can store, and that needs it.
inline everything exhibit(std::uint32_t version) {
  everything made{.flag = true,
                  .letter = '\xff',
                  .with_sign = {INT8_MIN, INT16_MAX, -1, INT64_MIN},
                  .without_sign = {UINT8_MAX, 300, UINT32_MAX, UINT64_MAX},
                  .reals = {0.1F, -std::numeric_limits<double>::infinity()},
                  .text = std::string("a\0\xc3\xa9", 4),
                  .bytes = {std::byte{0}, std::byte{200}},
                  .wait = std::chrono::milliseconds(-1'500),
                  .index = {128},
                  .colours = {colour::red, colour::green, colour{9}, colour{-2}},
                  .corners = {{{1, 2}, {-3, 400}}},
                  .places = {{1, 2}, {2, 1}},
                  .scores = {-5, 3, 3},
                  .limits = {{"ann", 5}, {"b", std::nullopt}},
                  .votes = {{colour::red, true}, {colour::red, false}, {colour::green, true}},
                  .results = {{}, std::unexpected(colour::red)},
                  .choices = {"s", point{5, 6}, std::monostate{}, std::vector{point{7, 8}}},
                  .family = {{{}, {{{}}}}},
                  .old_count = 3,
                  .count = 7};
  if (version >= 2) {
    made.colours.push_back(colour::blue);
    made.choices.emplace_back(blank{});
    made.old_count = 0;
    made.count = 1'000;
  }
  return made;
}

} // namespace typed_sample
