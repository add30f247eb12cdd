#include "protocol/histogram.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using namespace std::chrono_literals;

TEST_CASE("histogram: quantiles are upper bounds within 25 percent") {
  histogram latency;
  CHECK(latency.quantile(0.5) == 0ns);
  for (int n = 1; n <= 1'000; ++n)
    latency.add(n * 10us);
  for (const double fraction : {0.01, 0.1, 0.5, 0.9, 0.99}) {
    const auto exact = std::chrono::duration<double, std::micro>(fraction * 10'000);
    CAPTURE(fraction);
    CHECK(latency.quantile(fraction) >= exact);
    CHECK(latency.quantile(fraction) <= exact * 1.25);
  }
  CHECK(latency.count() == 1'000);
  CHECK(latency.sum() == 1'000 * 1'001 / 2 * 10us);
}

TEST_CASE("histogram: counts are exact at powers of two") {
  histogram latency;
  for (const auto us : {0, 1, 1'023, 1'024, 1'025})
    latency.add(us * 1us);
  CHECK(latency.count_below(0) == 1);
  CHECK(latency.count_below(1) == 2);
  CHECK(latency.count_below(10) == 3);
  CHECK(latency.count_below(11) == 5);
}

TEST_CASE("histogram: out-of-range samples are counted, and since() excludes older samples") {
  histogram latency;
  latency.add(-1s);
  latency.add(24h);
  CHECK(latency.count() == 2);
  CHECK(latency.count_below(histogram::max_exponent) == 1);
  const auto before = latency;
  latency.add(5us);
  CHECK(latency.since(before).count() == 1);
  CHECK(latency.since(before).sum() == 5us);
  CHECK(latency.since(before).quantile(1) == 6us);
}
