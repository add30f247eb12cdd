// Commands that take shortcuts on large values give the results of simple models.

#include "server/store/execution/savepoint.hpp"
#include "server/store/geo/search.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <bitset>
#include <cmath>
#include <set>

namespace troupe::test::large_values {

namespace {

using arguments = std::vector<std::string>;

/// What a snapshot says about the data, without the versions of the keys.
std::string describe(keyspace_fixture& node, const arguments& read_all) {
  return node.execute(read_all) + node.run("OBJECT ENCODING k") + ' ' +
         std::to_string(node.state.used_bytes());
}

std::string finish(snapshot_writer& writer) {
  std::string bytes;
  for (bool is_last = false; !is_last;)
    is_last = writer.write_chunk(bytes, 1 << 20);
  return bytes;
}

/// Runs a write under a savepoint, and then during a snapshot. Neither may see it.
void write_in_isolation(keyspace_fixture& node, const arguments& write) {
  const auto before = node.snapshot();
  {
    const auto savepoint = node.state.make_savepoint();
    node.execute(write);
  }
  const auto view = node.state.take_snapshot();
  node.execute(write);
  REQUIRE(finish(*view) == before);
}

/// From empty to all of `size`, and often at one end.
std::pair<std::size_t, std::size_t> random_range(random_source& rng, std::size_t size) {
  const auto count = rng.below(size / rng.pick(std::vector<std::size_t>{1, 3, 50}) + 1);
  const auto first = rng.pick(std::vector<std::size_t>{0, size - count, rng.below(size - count + 1)});
  return {first, first + count};
}

/// Mostly long runs of one byte. A few have several pages.
std::string random_bitmap(random_source& rng) {
  const std::size_t max_size = rng.bernoulli(0.04) ? 3 * store::byte_string::page_bytes : 700;
  const auto size = 1 + rng.below(max_size);
  std::string bytes(size, rng.bernoulli(0.5) ? '\0' : '\xFF');
  for (auto changes = rng.pick(std::vector<int>{0, 1, 3, 900}); changes > 0; --changes)
    bytes[rng.below(bytes.size())] = static_cast<char>(rng.below(256));
  return bytes;
}

std::string to_bits(std::string_view bytes) {
  std::string bits;
  for (const char byte : bytes)
    bits += std::bitset<8>(static_cast<unsigned char>(byte)).to_string();
  return bits;
}

} // namespace

TEST_SUITE_BEGIN("large values");

TEST_CASE("removing a range of a sorted set equals removing its members one by one") {
  for (std::uint64_t seed = 0; seed < 8; ++seed) {
    CAPTURE(seed);
    random_source rng(seed, 0);
    keyspace_fixture ranged, single;
    std::set<std::pair<std::uint64_t, std::string>> members;
    for (int round = 0; round < 12; ++round) {
      arguments add{"ZADD", "k"};
      for (auto count = 1 + rng.below(seed % 4 == 0 ? 20 : 1'500); count > 0; --count) {
        const auto added =
            members.emplace(rng.below(40), fmt::format("{}:{:0{}}", round, count, 1 + count % 30));
        add.insert(add.end(), {std::to_string(added.first->first), added.first->second});
      }
      ranged.execute(add);
      single.execute(add);
      const auto [first, end] = random_range(rng, members.size() - 1);
      write_in_isolation(ranged, {"ZREMRANGEBYRANK", "k", std::to_string(first), std::to_string(end)});
      auto next = std::next(members.begin(), static_cast<std::ptrdiff_t>(first));
      for (auto rank = first; rank <= end; ++rank, next = members.erase(next))
        single.execute({"ZREM", "k", next->second});
      for (const auto& read_all :
           {split_args("ZRANGE k 0 -1 WITHSCORES"), split_args("ZSCAN k 0 COUNT 99999")})
        REQUIRE(describe(ranged, read_all) == describe(single, read_all));
    }
  }
}

TEST_CASE("a sorted set stays valid if the removal of a range is interrupted") {
  for (const std::size_t count : {100, 900}) {
    store::sorted_set members;
    for (int n = 0; n < 1'000; ++n)
      members.put(std::to_string(n), n);
    const auto interrupt = [polls = 0]() mutable {
      if (++polls == 50)
        throw std::runtime_error("over a limit");
    };
    CHECK_THROWS(members.erase_range(10, count, interrupt));
    CHECK(members.scan_index()->size() == members.size());
    members.for_each(
        [&](const store::scored_member& next) { REQUIRE(members.score(next.member) == next.score); });
  }
}

TEST_CASE("a lexicographic range of unequal scores is the same after a snapshot is loaded") {
  random_source rng(1, 0);
  store::keyspace original, loaded;
  const store::entry_stamp entry{{1}, {1}, wall_time{1'000}};
  for (int n = 0; n < 1'000; ++n)
    original.apply(entry, 0, multi({fmt::format("ZADD k {} m{}", rng.below(1'000), n)}), {});
  const auto reader = loaded.make_snapshot_reader();
  REQUIRE(!reader->read(serialize(original), true));
  loaded.load_snapshot(*reader);
  const auto counts = multi({"ZLEXCOUNT k - [m3", "ZLEXCOUNT k [m2 +", "ZREMRANGEBYLEX k - [m7"});
  CHECK(original.apply(entry, 0, counts, {}).reply == loaded.apply(entry, 0, counts, {}).reply);
}

TEST_CASE("LTRIM equals popping at both ends") {
  for (std::uint64_t seed = 0; seed < 6; ++seed) {
    CAPTURE(seed);
    random_source rng(seed, 0);
    keyspace_fixture trimmed, popped;
    for (int round = 0; round < 12; ++round) {
      arguments push{rng.bernoulli(0.5) ? "LPUSH" : "RPUSH", "k"};
      for (auto count = 1 + rng.below(4'000); count > 0; --count)
        push.push_back(fmt::format("{:0{}}", count, rng.below(100) < seed ? 1'500 : 10));
      trimmed.execute(push);
      const auto size = std::stoul(format_reply(popped.execute(push)));
      const auto [first, end] = random_range(rng, size);
      write_in_isolation(trimmed, split_args(fmt::format("LTRIM k {} -{}", first, size - end + 1)));
      popped.run(fmt::format("LPOP k {}", first));
      popped.run(fmt::format("RPOP k {}", size - end));
      const auto read_all = split_args("LRANGE k 0 -1");
      REQUIRE(describe(trimmed, read_all) == describe(popped, read_all));
    }
  }
}

TEST_CASE("BITCOUNT and BITPOS equal a scan of single bits") {
  random_source rng(1, 0);
  keyspace_fixture node;
  for (int round = 0; round < 1'000; ++round) {
    const auto bytes = random_bitmap(rng);
    node.execute({"SET", "k", bytes});
    const auto [first, last] = random_range(rng, 8 * bytes.size() - 1);
    const auto bits = to_bits(bytes).substr(first, last - first + 1);
    CAPTURE(round);
    REQUIRE(node.run(fmt::format("BITCOUNT k {} {} BIT", first, last)) ==
            std::to_string(std::ranges::count(bits, '1')));
    for (const char bit : {'0', '1'})
      REQUIRE(node.run(fmt::format("BITPOS k {} {} {} BIT", bit, first, last)) ==
              (bits.find(bit) == bits.npos ? "-1" : std::to_string(first + bits.find(bit))));
  }
}

TEST_CASE("BITOP equals the operation on single bytes") {
  random_source rng(1, 0);
  keyspace_fixture node;
  for (int round = 0; round < 200; ++round) {
    const auto left = random_bitmap(rng), right = random_bitmap(rng);
    node.execute({"MSET", "left", left, "right", right});
    const auto check = [&](const std::string& line, std::size_t size, auto operation) {
      std::string expected(size, '\0');
      for (std::size_t n = 0; n < size; ++n)
        expected[n] =
            static_cast<char>(operation(n < left.size() ? left[n] : 0, n < right.size() ? right[n] : 0));
      node.run(line);
      REQUIRE_MESSAGE(node.execute({"GET", "k"}) == fmt::format("${}\r\n{}\r\n", size, expected), line);
    };
    const auto size = std::max(left.size(), right.size());
    check("BITOP AND k left right", size, std::bit_and());
    check("BITOP OR k left right", size, std::bit_or());
    check("BITOP XOR k left right", size, std::bit_xor());
    check("BITOP NOT k left", left.size(), [](int byte, int) { return ~byte; });
  }
}

TEST_CASE("a HyperLogLog has the same bytes whether it is built at once, in steps or by a merge") {
  keyspace_fixture node;
  arguments all{"PFADD", "whole"};
  for (const std::size_t size : {1, 20, 1'000, 1'600, 1'800, 6'000}) { // the last two are dense
    CAPTURE(size);
    while (all.size() - 2 < size)
      node.execute({"PFADD", "steps", all.emplace_back(std::to_string(all.size()))});
    node.run("DEL whole merged");
    node.execute(all);
    node.run("PFMERGE merged steps");
    CHECK(node.execute({"GET", "whole"}) == node.execute({"GET", "steps"}));
    CHECK(node.execute({"GET", "merged"}) == node.execute({"GET", "steps"}));
    CHECK((node.run("STRLEN steps") == "12304") == (size > 1'600));
  }
}

TEST_CASE("a search finds the points within its radius, also at high latitudes and across the date line") {
  namespace geo = store::geo;
  random_source rng(1, 0);
  const auto around = [&](double centre, double reach) {
    return centre + reach * (static_cast<double>(rng.below(2'001)) / 1'000 - 1);
  };
  for (int round = 0; round < 200; ++round) {
    const geo::position centre{round % 2 == 0 ? around(0, 180) : 179.9, around(0, 75)};
    const auto radius = around(200'000, 199'000);
    store::sorted_set members;
    std::size_t expected = 0;
    for (int n = 0; n < 300; ++n) {
      const geo::position point{std::remainder(around(centre.longitude, radius / 25'000), 360),
                                around(centre.latitude, radius / 100'000)};
      const auto score = geo::cell::containing(point, geo::cell::max_precision).min_score();
      members.put(std::to_string(n), score);
      expected += geo::distance_between(centre, geo::from_score(score)) <= radius;
    }
    store::meter unlimited;
    const geo::search_area area{centre, geo::search_area::shape::circle, radius, radius};
    CAPTURE(round);
    REQUIRE(geo::find_in_area(members, area, SIZE_MAX, unlimited).size() == expected);
  }
}

TEST_SUITE_END();

} // namespace troupe::test::large_values
