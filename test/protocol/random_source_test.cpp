#include "protocol/random_source.hpp"
#include "protocol/splitmix64.hpp"

#include <array>
#include <doctest/doctest.h>

namespace troupe::test::random_source_test {

using troupe::random_source;

TEST_CASE("splitmix64 produces the sequence of the reference implementation") {
  std::uint64_t state = 0;
  CHECK(splitmix64_next(state) == 0xE220A8397B1DCDAFU);
  CHECK(splitmix64_next(state) == 0x6E789E6AA1B965F4U);
  CHECK(splitmix64_next(state) == 0x06C45D188009454FU);
  CHECK(splitmix64(1'234'567) == 6'457'827'717'110'365'317U);
}

TEST_CASE("random_source produces the same sequence on every platform") {
  // Golden values. If they change, recorded seeds no longer reproduce their runs.
  random_source rng(1, 1);
  CHECK(rng.below(1'000'000) == 647341);
  CHECK(rng.hex_string(8) == "F357CFB2");
  CHECK(rng.bernoulli(0.5) == true);
}

TEST_CASE("different RNG seeds and streams produce different sequences") {
  CHECK(random_source(1, 1).hex_string(16) != random_source(1, 2).hex_string(16));
  CHECK(random_source(1, 1).hex_string(16) != random_source(2, 1).hex_string(16));
}

TEST_CASE("random_source draws every value below the bound and no others") {
  random_source rng(3, 0);
  std::array<int, 5> drawn{};
  for (int i = 0; i < 5000; ++i)
    ++drawn.at(rng.below(5));
  for (int count : drawn)
    CHECK(count > 800);
}

TEST_CASE("probability 0 is never true and probability 1 is always true") {
  random_source rng(4, 0);
  for (int i = 0; i < 1000; ++i) {
    CHECK_FALSE(rng.bernoulli(0));
    CHECK(rng.bernoulli(1));
  }
}

} // namespace troupe::test::random_source_test
