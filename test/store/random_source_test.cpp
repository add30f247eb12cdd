#include "store/random_source.hpp"

#include <array>
#include <doctest/doctest.h>

using troupe::random_source;

TEST_CASE("random_source produces the same sequence on every platform") {
  // Golden values. If they change, recorded seeds no longer reproduce their runs.
  random_source random(1, 1);
  CHECK(random.below(1'000'000) == 647341);
  CHECK(random.hexadecimal(8) == "F357CFB2");
  CHECK(random.chance(0.5) == true);
}

TEST_CASE("different RNG seeds and streams produce different sequences") {
  CHECK(random_source(1, 1).hexadecimal(16) != random_source(1, 2).hexadecimal(16));
  CHECK(random_source(1, 1).hexadecimal(16) != random_source(2, 1).hexadecimal(16));
}

TEST_CASE("random_source draws every value below the bound and no others") {
  random_source random(3, 0);
  std::array<int, 5> drawn{};
  for (int i = 0; i < 5000; ++i)
    ++drawn.at(random.below(5));
  for (int count : drawn)
    CHECK(count > 800);
}

TEST_CASE("probability 0 is never true and probability 1 is always true") {
  random_source random(4, 0);
  for (int i = 0; i < 1000; ++i) {
    CHECK_FALSE(random.chance(0));
    CHECK(random.chance(1));
  }
}
