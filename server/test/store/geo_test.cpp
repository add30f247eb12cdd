// Geospatial commands. redis_comparison_test.cpp compares their replies with Redis.

#include "server/store/dispatch/commands.hpp"
#include "server/store/geo/search.hpp"
#include "server/store/geo/trigonometry.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <bit>
#include <cmath>

namespace troupe::test::geospatial {

namespace {

/// Uniform in [-limit, limit).
double random_coordinate(random_source& rng, double limit) {
  return (static_cast<double>(rng.below(std::uint64_t{1} << 53)) * 0x1p-52 - 1) * limit;
}

} // namespace

TEST_SUITE_BEGIN("keyspace");

TEST_CASE("GEO: members are sorted set elements, which searches return and store") {
  keyspace_fixture().check_transcript(R"(
    GEOADD g 13.4 52.52 berlin 2.35 48.86 paris -0.13 51.51 london -> 3
    GEOADD g XX CH 2.35 48.85 paris 0 0 nowhere -> 1
    GEOADD g 0 86 pole -> ERR invalid longitude,latitude pair 0.000000,86.000000
    ZCARD g -> 3
    GEODIST g paris nowhere -> nil
    GEOSEARCH g FROMMEMBER paris BYRADIUS 1000 km DESC -> ["berlin" "london" "paris"]
    GEOSEARCH g FROMLONLAT 1 50 BYBOX 400 400 km COUNT 1 -> ["paris"]
    GEORADIUSBYMEMBER g london 400 km STOREDIST near -> 2
    ZRANGE near 0 -1 -> ["london" "paris"]
    GEOSEARCHSTORE near g FROMLONLAT 100 0 BYRADIUS 1 m -> 0
    EXISTS near -> 0
    GEOSEARCH g FROMLONLAT 0 0 BYRADIUS inf m ASC -> ["paris" "london" "berlin"]
  )");
}

TEST_CASE("GEO: the destinations of GEORADIUS are keys") {
  const auto keys_of = [](std::string_view line) {
    const auto request = to_command(line);
    return store::key_positions(*store::find_command(request.args()), request.args());
  };
  CHECK(keys_of("GEORADIUSBYMEMBER g store 1 m") == std::vector<std::size_t>{1});
  CHECK(keys_of("GEORADIUS g 0 0 1 m STORE a STORE b") == std::vector<std::size_t>{1, 7, 9});
}

TEST_CASE("GEO: trigonometry is accurate to the last bit") {
  random_source rng(1, 0);
  const auto is_close = [](double actual, double expected) {
    return actual == expected || std::nextafter(actual, expected) == expected;
  };
  for (int n = 0; n < 20'000; ++n) {
    const auto angle = std::ldexp(random_coordinate(rng, 7), -(n % 3) * 8);
    const auto value = std::abs(angle) / 7;
    CAPTURE(angle);
    REQUIRE(is_close(store::geo::sine(angle), std::sin(angle)));
    REQUIRE(is_close(store::geo::cosine(angle), std::cos(angle)));
    REQUIRE(is_close(store::geo::arcsine(value), std::asin(value)));
  }
}

TEST_CASE("GEO: scores and distances have the same bits on every platform") {
  random_source rng(1, 0);
  store::geo::position previous;
  std::uint64_t digest = 0;
  for (int n = 0; n < 5'000; ++n) {
    const auto point = store::geo::from_score(static_cast<double>(rng.below(std::uint64_t{1} << 52)));
    const auto distance = store::geo::distance_between(std::exchange(previous, point), point);
    digest = digest * 31 + std::bit_cast<std::uint64_t>(distance);
  }
  CHECK(digest == 13'607'457'458'981'548'918U);
}

TEST_CASE("GEO: a search needs memory only for the members in the area") {
  keyspace_fixture node;
  for (int n = 0; n < 2'000; ++n)
    node.run(fmt::format("GEOADD g {} {} m{}", n % 50, n / 50, n));
  node.submit(set_limit("max-request-memory", 20'000));
  CHECK(node.run("GEOSEARCHSTORE near g FROMLONLAT 20 20 BYRADIUS 120 km") == "5");
  CHECK(
      node.run("GEOSEARCHSTORE near g FROMLONLAT 20 20 BYRADIUS 9000 km").starts_with("ERR request exceeds"));
  CHECK(node.run("ZCARD near") == "5");
  CHECK(node.run("GEOSEARCHSTORE near g FROMLONLAT 20 20 BYRADIUS 9000 km COUNT 3 ANY") == "3");
}

} // namespace troupe::test::geospatial
