#include "protocol/histogram.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using namespace std::chrono_literals;

TEST_CASE("histogram: quantiles are upper bounds within 25 percent") {
  histogram h;
  CHECK(h.quantile(0.5) == 0ns);
  for (int n = 1; n <= 1'000; ++n)
    h.add(n * 10us);
  for (const double share : {0.01, 0.1, 0.5, 0.9, 0.99}) {
    const auto exact = std::chrono::duration<double, std::micro>(share * 10'000);
    CAPTURE(share);
    CHECK(h.quantile(share) >= exact);
    CHECK(h.quantile(share) <= exact * 1.25);
  }
  CHECK(h.count() == 1'000);
  CHECK(h.sum() == 1'000 * 1'001 / 2 * 10us);
}

TEST_CASE("histogram: counts are exact at powers of two") {
  histogram h;
  for (const auto us : {0, 1, 1'023, 1'024, 1'025})
    h.add(us * 1us);
  CHECK(h.count_below(0) == 1);
  CHECK(h.count_below(1) == 2);
  CHECK(h.count_below(10) == 3);
  CHECK(h.count_below(11) == 5);
}

TEST_CASE("histogram: out-of-range samples are counted, and since() excludes older samples") {
  histogram h;
  h.add(-1s);
  h.add(24h);
  CHECK(h.count() == 2);
  CHECK(h.count_below(histogram::most_exponent) == 1);
  const auto before = h;
  h.add(5us);
  CHECK(h.since(before).count() == 1);
  CHECK(h.since(before).sum() == 5us);
  CHECK(h.since(before).quantile(1) == 6us);
}
