#include "testkit/cluster/simulation/virtual_clock.hpp"

#include <doctest/doctest.h>

namespace troupe::test::virtual_clock_test {

using namespace std::chrono_literals;

TEST_CASE("virtual clock: a rate counts from when it is set, and a jump adds to it") {
  testkit::virtual_clock clock;
  clock.set_rate(2'000'000, instant{10s});
  CHECK(clock.to_local(instant{10s}) == instant{10s});
  CHECK(clock.to_local(instant{13s}) == instant{16s});
  clock.jump(1min, instant{13s});
  CHECK(clock.to_local(instant{14s}) == instant{78s});
}

TEST_CASE("virtual clock: from_local gives the first true time at which a deadline has passed") {
  for (const std::int64_t rate : {10'000, 999'983, 1'000'000, 3'000'001}) {
    CAPTURE(rate);
    testkit::virtual_clock clock;
    clock.set_rate(rate, instant{1s});
    for (auto local = instant{2s}; local < instant{2s + 50ns}; local = local + 1ns) {
      CHECK(clock.to_local(clock.from_local(local)) >= local);
      CHECK(clock.to_local(clock.from_local(local) - 1ns) < local);
    }
  }
}

TEST_CASE("virtual clock: only the skew moves the wall clock") {
  testkit::virtual_clock clock;
  const auto before = clock.wall(instant{1s});
  clock.set_rate(5'000'000, instant{1s});
  clock.jump(1h, instant{1s});
  CHECK(clock.wall(instant{3s}).ms == before.ms + 2'000);
  clock.skew = -500ms;
  CHECK(clock.wall(instant{3s}).ms == before.ms + 1'500);
}

} // namespace troupe::test::virtual_clock_test
