// When a leader that works off a backlog counts as lagging.

#include "actors/node/supervisor/health_monitor.hpp"

#include <doctest/doctest.h>

namespace troupe::test::health_monitor_test {

namespace {

/// A burst is committed at once. A peer applies 100 entries in each second, for a minute.
bool hands_over_at_rate(std::uint64_t own_rate) {
  actors::health_monitor monitor;
  bool must_hand_over = false;
  for (std::uint64_t second = 0; second < 60; ++second) {
    const auto now = instant{} + std::chrono::seconds(second);
    actors::health_monitor::observation own{.log = {}, .applied = {own_rate * second}, .is_voter = true};
    own.log.commit = own.log.stored = {10'000};
    monitor.on_report({1}, {.applied = {100 * second}, .stored = own.log.stored}, true, now);
    must_hand_over |= monitor.check(own, now).fitness.must_hand_over;
  }
  return must_hand_over;
}

} // namespace

TEST_CASE("health monitor: a node lags if it is much slower than a peer, but not if it only drifts behind") {
  CHECK_FALSE(hands_over_at_rate(90));
  CHECK(hands_over_at_rate(50));
}

} // namespace troupe::test::health_monitor_test
